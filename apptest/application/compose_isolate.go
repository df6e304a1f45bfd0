//go:build linux

package application

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
)

// shareEngine lets the file's commands reach the socket of the container engine.
func (s *System) shareEngine(ctx context.Context) error {
	host, err := s.ownOutput(ctx, "docker context inspect --format '{{.Endpoints.docker.Host}}'")
	if err != nil {
		return err
	}
	path, isLocal := strings.CutPrefix(host, "unix://")
	if !isLocal {
		return fmt.Errorf("compose needs Docker on a Unix socket of this machine, but $DOCKER_HOST or its context names %s", host)
	}
	s.engine, err = realPath(path)
	if err != nil {
		return fmt.Errorf("compose needs a running Docker: %w", err)
	}
	return nil
}

// joinNetwork makes the project's network, and returns the address that this process has in it. The machine has
// none there, so neither a container nor a command reaches the machine's ports.
func (s *System) joinNetwork(ctx context.Context) (string, error) {
	name := filepath.Base(s.project)
	if _, err := s.ownOutput(ctx, "docker network create --internal --opt com.docker.network.bridge.inhibit_ipv4=true "+name); err != nil {
		return "", err
	}
	in, address, err := s.startStandIn(ctx, "mailproof", "--cap-add=NET_ADMIN", "--userns=host")
	if err != nil {
		return "", err
	}
	s.member = in // while its container runs, no other gets the address
	bits, err := s.ownOutput(ctx, "docker inspect --format '{{range .NetworkSettings.Networks}}{{.IPPrefixLen}}{{end}}' "+name+".mailproof")
	if err != nil {
		return "", err
	}
	prefix, err := netip.ParsePrefix(address + "/" + bits)
	if err == nil {
		err = in.TakeInterface(prefix)
	}
	if err != nil {
		return "", fmt.Errorf("join the network of the containers: %w", err)
	}
	return address, nil
}

// changesBelow returns the folder that has what the file's commands write below a folder of the application, or "".
func (s *System) changesBelow(source string) string {
	inside, ok := below(s.file.Dir, source)
	if !ok {
		return ""
	}
	seen := filepath.Join(s.folder, inside)
	info, err := os.Stat(seen)
	if err != nil || os.Chmod(seen, info.Mode()) != nil { // any change lets the overlay make the folder
		return ""
	}
	return filepath.Join(s.disk, filepath.Base(changesFolder), inside)
}

// ownNamespaces removes the settings with which a service joins the machine or one of its containers.
func ownNamespaces(service object) {
	for _, namespace := range []string{"cgroup", "ipc", "pid", "uts"} {
		if mode := as[string](service[namespace]); mode == "host" || strings.HasPrefix(mode, "container:") {
			delete(service, namespace)
		}
	}
	delete(service, "use_api_socket")
}

// checkContained refuses a service that needs the machine itself.
func checkContained(service object) (err error) {
	for _, setting := range []string{"device_cgroup_rules", "devices", "privileged", "provider"} {
		value := service[setting]
		isSet := as[bool](value) || len(as[[]any](value)) > 0 || len(as[object](value)) > 0
		if isSet {
			err = errors.Join(err, fmt.Errorf("%s lets it change this machine: remove that in a second file, as in \"compose: compose.yaml:compose.test.yaml\"", setting))
		}
	}
	return err
}

// isChannel reports whether a path leads to a program or a device of the machine, also through a read-only mount.
func isChannel(path string) bool {
	info, err := os.Stat(path)
	return err == nil && !info.IsDir() && !info.Mode().IsRegular()
}
