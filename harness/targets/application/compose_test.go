//go:build linux

package application

import (
	"encoding/json"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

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

	config, err = ownProject(config, dir, map[string]string{"EMAIL_HOST": "a$b"})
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
