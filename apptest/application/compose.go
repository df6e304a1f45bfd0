//go:build linux

package application

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"mailproof/apptest/application/internal/standin"
	"mailproof/apptest/application/internal/trust"
)

// removal is a script that removes project $1 and folder $2 when its standard input ends. $3 is
// its log. It lists containers twice, because one that was being created appears late.
// Containers leave files of other users.
const removal = `exec >"$3" 2>&1; cat
for pass in 1 2; do docker ps -aq --filter label=com.docker.compose.project=$1 | xargs -r docker rm -fv; done
docker ps -aq --filter label=mailproof.project=$1 | xargs -r docker rm -f
docker image ls -q $1 | xargs -r docker image rm
docker volume ls -q --filter label=com.docker.compose.project=$1 | xargs -r docker volume rm
rm -rf "$2"
docker network ls -q --filter "name=^$1\$" | xargs -r docker network rm`

// openProject makes a compose project that has only an internal network. It returns the variables that
// lead "docker compose" to it, and the address of this process in the network.
func (s *System) openProject(ctx context.Context) (env map[string]string, address string, err error) {
	if !Isolated() {
		return nil, "", errors.New("compose needs a process with a network of its own")
	}
	if s.project, err = os.MkdirTemp("", "mailproof-"); err != nil {
		return nil, "", err
	}
	name := filepath.Base(s.project)
	// A guardian would kill it two seconds after the end of this process: too early.
	remover := exec.Command("/bin/sh", "-c", removal, "sh", name, s.project, s.log("removal"))
	remover.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	alive, err := remover.StdinPipe()
	if err = errors.Join(err, remover.Start()); err != nil {
		return nil, "", err
	}
	s.services = func(context.Context) error {
		if s.member != nil {
			defer func() { _ = s.member.Close() }() // its container is gone by then
		}
		if err := errors.Join(standin.DropInterface(), alive.Close(), remover.Wait()); err != nil {
			return fmt.Errorf("remove the containers of %s: %w; see %s", name, err, s.log("removal"))
		}
		return nil
	}
	env = map[string]string{"COMPOSE_PROJECT_NAME": name, "COMPOSE_FILE": filepath.Join(s.project, "compose.json")}
	s.env = environment(env)
	if err := s.shareEngine(ctx); err != nil {
		return nil, "", err
	}
	address, err = s.joinNetwork(ctx)
	return env, address, err
}

// writeProject writes the compose file of the project.
func (s *System) writeProject(ctx context.Context) error {
	read := s.ownShell("", "docker compose config --format json")
	read.Env = environment(map[string]string{"COMPOSE_FILE": s.file.Compose})
	config, err := s.guardian.Run(ctx, s.dir, read)
	if err != nil {
		return err
	}
	config, err = ownProject(config, s.project, s.settings, machineFiles{s.shared, s.changesBelow})
	if err == nil {
		config, err = trustingProject(config, s.certificates)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", s.file.Compose, err)
	}
	return os.WriteFile(filepath.Join(s.project, "compose.json"), config, 0o600)
}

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
	changes func(folder string) string // see [System.changesBelow]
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
