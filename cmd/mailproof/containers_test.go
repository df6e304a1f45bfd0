//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/infra/setup"
)

func TestSetupThatCannotInstallNamesTheContainers(t *testing.T) {
	t.Parallel()
	err := suggestContainers(setup.ErrMissing)
	require.ErrorIs(t, err, setup.ErrMissing)
	require.ErrorContains(t, err, "MAILPROOF_PROVIDER=containers make chaos")
	require.ErrorContains(t, suggestContainers(errors.New("apt-get failed")), "MAILPROOF_PROVIDER=containers")
	require.Equal(t, context.Canceled, suggestContainers(context.Canceled))
	require.NoError(t, suggestContainers(nil))
}

func TestAFailedPullNamesItsImageAndTheRemedy(t *testing.T) {
	t.Parallel()
	host, err := os.Hostname()
	require.NoError(t, err)
	engine := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch path := r.URL.Path; {
		case strings.HasSuffix(path, "/images/create"): // the pull breaks halfway
			_, _ = fmt.Fprint(w, `{"error":"no space left on device"}`)
		case strings.Contains(path, "/images/"), strings.HasSuffix(path, "/containers/create"):
			http.Error(w, `{"message":"No such image"}`, http.StatusNotFound)
		case strings.HasSuffix(path, "/networks"):
			_, _ = fmt.Fprint(w, `[{"Name":"bridge"}]`)
		default:
			_, _ = fmt.Fprintf(w, `{"Id":"1","Name":%q,"OSType":"linux"}`, host)
		}
	}))
	defer engine.Close()

	cmd := exec.CommandContext(t.Context(), os.Args[0], "chaos", "--target", "monolith", "--provider", "containers", "--out", t.TempDir())
	cmd.Env = append(os.Environ(), asMailproof+"=1", "DOCKER_HOST=tcp://"+engine.Listener.Addr().String(),
		"TESTCONTAINERS_RYUK_DISABLED=true", "MAILPROOF_POSTGRES_IMAGE=postgres:99")
	out, err := cmd.CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(out), "containers use the images postgres:99\n")
	require.Regexp(t, `"docker\s+pull\s+postgres:99"`, string(out))
	require.Contains(t, string(out), "MAILPROOF_PROVIDER=processes")
}

func TestAFailureOfTheContainersBlamesOnlyItsStep(t *testing.T) {
	t.Parallel()
	host, err := os.Hostname()
	require.NoError(t, err)
	for name, c := range map[string]struct {
		withoutReaper, hasReaperImage bool
		want, unwanted                string
	}{
		"the reaper's start": {hasReaperImage: true, want: `(?s)RYUK_CONTAINER_PRIVILEGED=true.*RYUK_DISABLED=true`, unwanted: `lacks`},
		"the reaper's image": {want: `docker\s+pull\s+testcontainers/ryuk`, unwanted: `(?s)lacks.*postgres:|PRIVILEGED`},
		"the network":        {withoutReaper: true, want: `make a network`, unwanted: `lacks|RYUK`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			engine := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Content-Type", "application/json")
				isPresent := c.hasReaperImage && strings.Contains(r.URL.Path, "ryuk")
				switch path := r.URL.Path; {
				case strings.HasSuffix(path, "/create"):
					http.Error(w, `{"message":"permission denied"}`, http.StatusForbidden)
				case strings.Contains(path, "/images/") && !isPresent:
					http.Error(w, `{"message":"No such image"}`, http.StatusNotFound)
				case strings.HasSuffix(path, "/networks"):
					_, _ = fmt.Fprint(w, `[{"Name":"bridge"}]`)
				case strings.HasSuffix(path, "/containers/json"):
					_, _ = fmt.Fprint(w, `[]`)
				default:
					_, _ = fmt.Fprintf(w, `{"Id":"1","Name":%q,"OSType":"linux"}`, host)
				}
			}))
			defer engine.Close()

			cmd := exec.CommandContext(t.Context(), os.Args[0], "chaos", "--target", "monolith", "--provider", "containers", "--out", t.TempDir())
			cmd.Env = append(os.Environ(), asMailproof+"=1", "DOCKER_HOST=tcp://"+engine.Listener.Addr().String(),
				fmt.Sprint("TESTCONTAINERS_RYUK_DISABLED=", c.withoutReaper))
			out, err := cmd.CombinedOutput()
			require.Error(t, err)
			require.Regexp(t, c.want, string(out))
			require.NotRegexp(t, c.unwanted, string(out))
		})
	}
}
