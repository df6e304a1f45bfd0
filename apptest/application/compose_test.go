//go:build linux

package application

import (
	"encoding/json"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func noChanges(string) string { return "" }

func TestOwnProjectSharesNothingWithTheOriginal(t *testing.T) {
	source, dir := t.TempDir(), filepath.Join(t.TempDir(), "mailproof-1")
	require.NoError(t, os.Mkdir(dir, 0o700))
	socket, file := filepath.Join(source, "docker.sock"), filepath.Join(source, "settings")
	listener, err := net.Listen("unix", socket)
	require.NoError(t, err)
	defer listener.Close()
	require.NoError(t, os.WriteFile(file, nil, 0o600))
	config, err := json.Marshal(object{
		"name": "shop",
		"services": object{
			"web": object{
				"build": object{"context": source}, "container_name": "shop", "ports": []any{object{"published": "80"}}, "network_mode": "host",
				"environment": object{"EMAIL_HOST": "mail.example.com", "KEPT": "yes"},
				"volumes": []any{
					object{"type": "bind", "source": source, "target": "/app"},
					object{"type": "bind", "source": filepath.Join(source, "missing"), "target": "/missing"},
					object{"type": "bind", "source": file, "target": "/settings"},
					object{"type": "bind", "source": socket, "target": "/docker.sock"},
					object{"type": "volume", "source": "data", "target": "/data"},
				},
			},
			"database": object{"image": "postgres", "networks": object{"inner": object{"aliases": []any{"db"}, "ipv4_address": "10.0.0.1"}, "outer": nil}},
			"proxy":    object{"image": "proxy", "network_mode": "service:web"},
		},
		"networks": object{"inner": object{"name": "shop_inner"}, "outer": object{"external": true}},
		"volumes":  object{"data": object{"name": "real-data", "external": true}},
	})
	require.NoError(t, err)

	config, err = ownProject(config, dir, map[string]string{"EMAIL_HOST": "a$b"}, machineFiles{changes: noChanges})
	require.NoError(t, err)
	var project object
	require.NoError(t, json.Unmarshal(config, &project))

	require.Equal(t, "mailproof-1", project["name"])
	require.Equal(t, object{"default": object{"name": "mailproof-1", "external": true}}, project["networks"])
	services, volumes := as[object](project["services"]), as[object](project["volumes"])
	require.Equal(t, object{}, volumes["data"], "a new volume, not the real one")
	mounts := as[[]any](as[object](services["web"])["volumes"])
	folder, missing := as[object](mounts[0]), as[object](mounts[1])
	options := as[object](as[object](volumes[as[string](folder["source"])])["driver_opts"])
	require.Contains(t, options["o"], "lowerdir="+source+",upperdir="+dir)
	require.Equal(t, object{}, volumes[as[string](missing["source"])])
	require.Equal(t, object{"type": "bind", "source": file, "target": "/settings", "read_only": true}, mounts[2])
	require.Equal(t, os.DevNull, as[object](mounts[3])["source"], "a container must not control Docker")
	delete(as[object](services["web"]), "volumes")
	network := object{"default": object{"aliases": []any{"shop"}}}
	require.Equal(t, object{
		"build": object{"context": source}, "image": "shop-web", "networks": network,
		"environment": object{"EMAIL_HOST": "a$$b", "KEPT": "yes"},
	}, services["web"])
	require.Equal(t, object{"default": object{"aliases": []any{"db"}}}, as[object](services["database"])["networks"])
	require.Equal(t, "service:web", as[object](services["proxy"])["network_mode"])
}

func TestOwnProjectReachesOnlyWhatIsShared(t *testing.T) {
	machine := folderWith(t, t.TempDir(), texts{"uploads/file": ""})
	pipe := filepath.Join(machine, "pipe")
	require.NoError(t, syscall.Mkfifo(pipe, 0o600))
	own := func(service object) (project object, err error) {
		config, err := json.Marshal(object{"services": object{"web": service}, "secrets": object{"key": object{"file": pipe}}})
		require.NoError(t, err)
		if config, err = ownProject(config, t.TempDir(), nil, machineFiles{realPaths(machine + "/uploads"), noChanges}); err != nil {
			return nil, err
		}
		err = json.Unmarshal(config, &project)
		return project, err
	}
	uploads := object{"type": "bind", "source": machine + "/uploads", "target": "/uploads"}
	project, err := own(object{
		"pid": "host", "ipc": "container:real", "uts": "host", "cgroup": "private", "use_api_socket": true, "privileged": false,
		"volumes": []any{uploads, object{"type": "bind", "source": pipe, "target": "/pipe"}},
	})
	require.NoError(t, err)
	web := as[object](as[object](project["services"])["web"])
	require.ElementsMatch(t, []string{"cgroup", "environment", "image", "networks", "privileged", "volumes"}, slices.Collect(maps.Keys(web)))
	require.Equal(t, []any{uploads, object{"type": "bind", "source": os.DevNull, "target": "/pipe", "read_only": true}}, web["volumes"])
	require.Equal(t, object{"key": object{"file": os.DevNull}}, project["secrets"])

	for setting, value := range (object{"privileged": true, "devices": []any{"/dev/sda"}, "device_cgroup_rules": []any{"b 8:* rw"}, "provider": object{"type": "cloud"}}) {
		_, err := own(object{setting: value})
		require.ErrorContains(t, err, "service web: "+setting+" lets it change this machine")
	}
}
