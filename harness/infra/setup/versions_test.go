package setup

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSetupInstallsNoServerThatIsTooOld(t *testing.T) {
	t.Parallel()
	const none = "(none)"
	type versions map[string][2]string // installed and candidate, by package
	for name, c := range map[string]struct {
		server            string
		apt               versions
		installs, refusal string
	}{
		"Postgres 17": {Postgres, versions{"postgresql": {none, "17+278"}}, "postgresql", ""},
		"Postgres 14": {Postgres, versions{"postgresql": {none, "14+238"}}, "", postgresVariable},
		"Postgres 14 is installed, and 18 on offer": {
			Postgres, versions{"postgresql": {"14+238", "18+283.pgdg22.04+1"}, "postgresql-18": {none, "18.0-1"}}, "postgresql-18", "",
		},
		"Java 21": {Java, versions{"default-jre-headless": {none, "2:1.21-76"}}, "default-jre-headless", ""},
		"Java 11": {Java, versions{"default-jre-headless": {none, "2:1.11-72"}}, "", "JAVA_HOME"},
		"Java 11 and 17": {
			Java, versions{"default-jre-headless": {none, "2:1.11-72"}, "openjdk-17-jre-headless": {none, "17.0.9+9-1"}}, "openjdk-17-jre-headless", "",
		},
	} {
		for when, hadLists := range map[string]bool{"in the plan": true, "after apt-get update": false} {
			t.Run(name+"/"+when, func(t *testing.T) {
				m, _ := fakeMachine(t, func(string) error { return nil })
				run := m.exec
				hasLists := hadLists
				installed := ""
				m.exec = func(ctx context.Context, out io.Writer, argv ...string) error {
					last := argv[len(argv)-1]
					switch v, known := c.apt[last]; {
					case argv[1] == "update":
						hasLists = true
					case argv[0] == "apt-cache" && hasLists && known:
						_, _ = fmt.Fprintf(out, "  Installed: %s\n  Candidate: %s\n   500 file:/repo stable/main amd64 Packages\n", v[0], v[1])
					case strings.Contains(strings.Join(argv, " "), " -y "):
						installed = last
					}
					return run(ctx, out, argv...)
				}
				var out strings.Builder
				err := m.ensure(t.Context(), Options{Yes: true, Out: &out}, func(context.Context) []Item {
					return []Item{{Name: c.server, Found: installed != ""}}
				})
				require.Equal(t, c.installs, installed)
				if c.refusal == "" {
					require.NoError(t, err)
					return
				}
				require.ErrorIs(t, err, ErrMissing)
				require.ErrorContains(t, err, c.refusal)
				if hadLists {
					require.Empty(t, out.String(), "nothing is offered")
				}
			})
		}
	}
}

func TestDoctorAdvisesNoServerThatIsTooOld(t *testing.T) {
	writeProgram(t, filepath.Join(onlyPrograms(t), "apt-get"), "exit 1")
	candidates := map[string]string{"postgresql": "14+238", "default-jre-headless": "2:1.11-72", "openjdk-17-jre-headless": "17.0.9+9-1"}
	m := &machine{debian: true, exec: func(_ context.Context, out io.Writer, argv ...string) error {
		_, err := fmt.Fprintf(out, "  Candidate: %s\n   500 file:/repo stable/main amd64 Packages\n", candidates[argv[len(argv)-1]])
		return err
	}}
	advice := func(name string, fix []string) string {
		return strings.Join(m.newEnoughFix(t.Context(), Item{Name: name, Fix: fix}), "\n")
	}
	require.Regexp(t, `^# apt offers version 14 .*\n# .*`+postgresVariable, advice(Postgres, installAdvice(Postgres)))
	require.Regexp(t, `apt-get install .*openjdk-17-jre-headless$`, advice(Java, installAdvice(Java)))
	require.Regexp(t, `apt-get install .*rabbitmq-server$`, advice(RabbitMQ, installAdvice(RabbitMQ)))
	require.Equal(t, "unset "+postgresVariable, advice(Postgres, []string{"unset " + postgresVariable}))
	require.Empty(t, advice(Postgres, nil), "a server that was found")
}

func TestJavaIsFoundBesideAnOlderDefault(t *testing.T) {
	root := t.TempDir()
	writeProgram(t, filepath.Join(onlyPrograms(t), "java"), `echo 'openjdk version "11.0.2"'`)
	t.Setenv("JAVA_HOME", "")
	writeProgram(t, root+"/java-11/bin/java", `echo 'openjdk version "11.0.2"'`)
	writeProgram(t, root+"/java-17/bin/java", `echo 'openjdk version "17.0.9"'`)
	path, major := locateJava(root)
	require.Equal(t, root+"/java-17/bin/java", path)
	require.Equal(t, 17, major)
}
