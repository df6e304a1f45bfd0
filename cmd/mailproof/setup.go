//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"mailproof/apptest/application"
	"mailproof/apptest/parallel"
	"mailproof/harness/infra/setup"
	"mailproof/harness/verify"
)

func setupCommand() *cobra.Command {
	var yes, tests, packages bool
	cmd := &cobra.Command{
		Use:   "setup [mailproof.yaml …]",
		Short: "Install the servers that an application or mailproof's own system needs, after asking",
		Long: `With the file of an application, it looks for the services of that file: Postgres,
MariaDB, Redis, RabbitMQ or Kafka. Without a file, it looks for those of mailproof's
own system: Postgres, RabbitMQ and Kafka. It also offers libfaketime, which is optional.

It says what it would install, how large it is and what it will not touch, then
asks. YES=1, CI=true or --yes answer yes. If another program holds a lock of apt, it
waits up to five minutes for the package lists, and as long for dpkg.

Where MySQL is installed, it unpacks MariaDB into your cache folder instead, which
needs no rights.`,
		Example: "  mailproof setup mailproof.yaml\n  mailproof setup\n  YES=1 mailproof setup",
		Args:    cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, files []string) error {
			out := &usedWriter{Writer: cmd.OutOrStdout()}
			err := ensureServers(cmd.Context(), setup.Options{Yes: yes, ListPackages: packages, Out: out}, tests, files)
			if err == nil && !out.used { // package setup is silent when nothing is missing
				_, err = fmt.Fprintln(out, "Nothing to install: everything that is needed is there.")
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&yes, "yes", false, "agree to everything")
	cmd.Flags().BoolVar(&packages, "packages", false, "install nothing, and print the Debian packages that are needed, as for a Dockerfile")
	cmd.Flags().BoolVar(&tests, "tests", false, "look for all that mailproof's own tests use: also Redis, MariaDB, Python and curl")
	return cmd
}

func ensureServers(ctx context.Context, o setup.Options, tests bool, files []string) error {
	var services []string
	if tests {
		services = []string{"tests"}
	} else if len(files) == 0 {
		return suggestContainers(setup.Ensure(ctx, o))
	}
	for _, path := range files {
		file, err := application.Load(path)
		if err != nil {
			return usage(err)
		}
		services = append(services, file.Services...)
	}
	return setup.EnsureServices(ctx, o, services)
}

func suggestContainers(err error) error {
	if err == nil || errors.Is(err, context.Canceled) {
		return err
	}
	return fmt.Errorf("%w\nwith a Docker engine, chaos and gate need no installed server:\n  MAILPROOF_PROVIDER=containers make chaos", err)
}

// usedWriter notes whether anything was written.
type usedWriter struct {
	io.Writer
	used bool
}

func (w *usedWriter) Write(p []byte) (int, error) {
	w.used = true
	return w.Writer.Write(p)
}

func doctorCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "doctor",
		Short: "List what a run needs, what is there and what is missing",
		Long: `Lists the programs that a run uses. It also builds the sandbox that "mailproof test"
needs. It changes nothing. The exit code is 3 when a program is missing.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if parallel.IsJob() {
				parallel.TryIsolation(cmd.Context())
				return nil
			}
			return doctor(cmd.Context(), cmd.OutOrStdout(), os.Args[0])
		},
	}
}

func doctor(ctx context.Context, out io.Writer, binary string) error {
	t := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	missing := 0
	for _, i := range setup.Check(ctx) {
		if i.Found {
			fmt.Fprintf(t, "ok\t%s\t%s\t%s\n", i.Name, i.Version, i.Path)
			continue
		}
		state := "absent"
		if !i.Optional {
			state = "missing"
			missing++
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t\n", state, i.Name, i.Why)
		for _, line := range i.Fix {
			fmt.Fprintf(t, "\t\t%s\t\n", line)
		}
	}
	state, advice := "ok", ""
	if err := parallel.CheckIsolation(ctx, "doctor"); err != nil {
		state, advice = "denied", fmt.Sprintf("\n%s test cannot run: %v\n", binary, err)
	}
	_, err := fmt.Fprintf(t, "%s\tnamespaces\tfor mailproof test\t\n%s", state, advice)
	if err = errors.Join(err, t.Flush()); err != nil {
		return err
	}
	if missing > 0 {
		fmt.Fprintf(out, "\n%s setup installs what is missing, after asking\n", binary)
		return verdictError{verify.Invalid}
	}
	return nil
}
