//go:build linux

package application

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"os"
	"path/filepath"
	"strings"

	"mailproof/apptest/application/internal/trust"
)

type object = map[string]any

// as is v, or nothing if v is of another type.
func as[T any](v any) T {
	t, _ := v.(T)
	return t
}

// ownProject changes the configuration of a compose project so that its containers share nothing with
// others: no port, no volume, no network. The last part of dir names the new project and its network.
func ownProject(config []byte, dir string, env map[string]string, files machineFiles) ([]byte, error) {
	var project object
	if err := json.Unmarshal(config, &project); err != nil {
		return nil, err
	}
	volumes := object{}
	for name := range as[object](project["volumes"]) {
		volumes[name] = object{} // without the name or the driver that lead to existing data
	}
	for name, s := range as[object](project["services"]) {
		service := as[object](s)
		if err := checkContained(service); err != nil {
			return nil, fmt.Errorf("service %s: %w", name, err)
		}
		ownNamespaces(service)
		if service["image"] == nil {
			service["image"] = fmt.Sprintf("%s-%s", project["name"], name) // as "docker compose build" calls it
		}
		if !strings.HasPrefix(as[string](service["network_mode"]), "service:") {
			aliases := []any{}
			for _, network := range as[object](service["networks"]) {
				aliases = append(aliases, as[[]any](as[object](network)["aliases"])...)
			}
			if name := service["container_name"]; name != nil {
				aliases = append(aliases, name)
			}
			service["networks"] = object{"default": object{"aliases": aliases}}
			delete(service, "network_mode")
		}
		for _, shared := range []string{"container_name", "external_links", "logging", "ports", "profiles", "volumes_from"} {
			delete(service, shared)
		}
		variables := object{}
		maps.Copy(variables, as[object](service["environment"]))
		for variable, value := range env {
			variables[variable] = strings.ReplaceAll(value, "$", "$$")
		}
		service["environment"] = variables
		for _, mount := range as[[]any](service["volumes"]) {
			if err := files.protect(as[object](mount), volumes, dir); err != nil {
				return nil, fmt.Errorf("service %s: %w", name, err)
			}
		}
	}
	for _, kind := range []string{"configs", "secrets"} { // they are read-only bind mounts
		for _, entry := range as[object](project[kind]) {
			if file := as[string](as[object](entry)["file"]); isChannel(file) && !files.isShared(file) {
				as[object](entry)["file"] = os.DevNull
			}
		}
	}
	project["name"], project["volumes"] = filepath.Base(dir), volumes
	project["networks"] = object{"default": object{"name": filepath.Base(dir), "external": true}}
	return json.Marshal(project)
}

// trustingProject shows the certificates in dir to each container, and leads its programs there
// unless it names others.
func trustingProject(config []byte, dir string) ([]byte, error) {
	var project object
	if err := json.Unmarshal(config, &project); err != nil {
		return nil, err
	}
	for _, s := range as[object](project["services"]) {
		service := as[object](s)
		service["volumes"] = append(as[[]any](service["volumes"]), object{"type": "bind", "source": dir, "target": dir, "read_only": true})
		variables := as[object](service["environment"])
		for _, name := range []string{"SSL_CERT_FILE", "NODE_EXTRA_CA_CERTS"} {
			if variables[name] == nil {
				variables[name] = filepath.Join(dir, trust.Bundle)
			}
		}
	}
	return json.Marshal(project)
}

// machineFiles says how containers see those of the machine.
type machineFiles struct {
	shared  []string
	changes func(folder string) string // see [Workspace.changesBelow]
}

func (f machineFiles) isShared(path string) bool {
	resolved, err := realPath(path)
	return err == nil && insideAny(f.shared, resolved)
}

// protect lets a container see a file or a folder of this machine, but not change it: what the container
// writes into the folder goes to dir.
func (f machineFiles) protect(mount, volumes object, dir string) error {
	source := as[string](mount["source"])
	if mount["type"] != "bind" || f.isShared(source) {
		return nil
	}
	info, err := os.Stat(source)
	if err == nil && !info.IsDir() {
		mount["read_only"] = true
		if isChannel(source) {
			mount["source"] = os.DevNull // such as the socket of Docker
		}
		return nil
	}
	name := fmt.Sprintf("folder-%08x", crc32.ChecksumIEEE([]byte(source)))
	mount["type"], mount["source"] = "volume", name
	delete(mount, "bind")
	switch {
	case volumes[name] != nil: // another service has it, too
		return nil
	case err != nil: // Docker would make the folder
		volumes[name] = object{}
		return nil
	}
	written, scratch := filepath.Join(dir, name), filepath.Join(dir, name+"-scratch")
	var layers []string
	for i, layer := range []string{f.changes(source), source} {
		if strings.ContainsAny(layer, `,:\`) { // they divide the options
			link := filepath.Join(dir, fmt.Sprintf("%s-layer-%d", name, i))
			if err := os.Symlink(layer, link); err != nil {
				return err
			}
			layer = link
		}
		if layer != "" {
			layers = append(layers, layer)
		}
	}
	// With an index, the kernel refuses a layer that another overlay writes to.
	options := "lowerdir=" + strings.Join(layers, ":") + ",upperdir=" + written + ",workdir=" + scratch + ",index=off"
	volumes[name] = object{"driver_opts": object{"type": "overlay", "device": "overlay", "o": options}}
	// Containers may run as any user.
	return errors.Join(os.Mkdir(written, 0o700), os.Mkdir(scratch, 0o700), os.Chmod(written, 0o777))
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
