package setup

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"golang.org/x/term"
)

// ErrMissing is returned when servers are missing that a run needs,
// and they were not installed. Its text holds the commands for a person.
var ErrMissing = errors.New("servers are missing")

type Options struct {
	// Yes agrees to everything. So do YES=1 and CI=true in the environment.
	Yes bool
	// In is asked when it is a terminal; nil is standard input.
	In io.Reader
	// Out receives the plan and the progress; nil is standard output.
	Out io.Writer
	// ListPackages only prints the Debian packages of all that is needed, whether it is installed or not.
	ListPackages bool
}

// Ensure looks for what a run needs, and installs what is missing after it was
// agreed to. It says nothing when nothing is missing. What is optional is offered, and may stay missing.
func Ensure(ctx context.Context, o Options) error { return thisMachine().ensure(ctx, o, Check) }

// ensure installs what look does not find.
func (m *machine) ensure(ctx context.Context, o Options, look func(context.Context) []Item) error {
	if o.In == nil {
		o.In = os.Stdin
	}
	if o.Out == nil {
		o.Out = os.Stdout
	}
	if o.ListPackages {
		_, err := fmt.Fprintln(o.Out, strings.Join(debianPackages(look(ctx)), " "))
		return err
	}
	if err := CheckServerDirs(); err != nil { // no package would help
		return err
	}
	p := m.plan(ctx, look(ctx))
	if p.Empty() {
		return nil
	}
	err := m.offer(ctx, o, p)
	if err == nil {
		err = m.confirm(ctx, o.Out, look(ctx))
	}
	if err == nil || !p.optional() || ctx.Err() != nil {
		return err
	}
	if !errors.Is(err, ErrMissing) {
		_, _ = fmt.Fprintln(o.Out, err)
	}
	_, err = fmt.Fprintf(o.Out, "Going on without it. To install it later: %s\n", p.Missing[0].Fix[0])
	return err
}

func debianPackages(items []Item) (packages []string) {
	for _, i := range items {
		name := i.Name
		if name == KafkaJars {
			name = Maven // which fetches them
		}
		packages = append(packages, strings.Fields(packageOf[name])...)
	}
	slices.Sort(packages)
	return slices.Compact(packages)
}

// offer shows the plan, and follows it if that is agreed to.
func (m *machine) offer(ctx context.Context, o Options, p Plan) error {
	if p.obstacle != "" {
		return fmt.Errorf("%w: %s", ErrMissing, p.obstacle)
	}
	fmt.Fprintln(o.Out, p)
	if p.Refused != "" {
		return p.missing(p.Refused)
	}
	switch o.agreed() {
	case declined:
		return p.missing("declined")
	case unasked:
		return fmt.Errorf("%w; there is no terminal to ask, and neither YES=1 nor CI=true is set. To install manually:\n%s", ErrMissing, p.commands())
	}
	if p.password && m.atTerminal(ctx, o.Out, "sudo", "-v") != nil {
		return errors.Join(context.Cause(ctx), p.missing("sudo did not give the rights"))
	}
	return m.apply(ctx, p, o.Out)
}

// apply does what the plan says.
func (m *machine) apply(ctx context.Context, p Plan, out io.Writer) error {
	if len(p.Packages) > 0 {
		i := &installation{machine: m, sudo: p.sudo, password: p.password, out: out}
		if err := i.install(ctx, p.Packages); err != nil {
			return fmt.Errorf("install %s: %w", strings.Join(p.Packages, " "), err)
		}
	}
	if p.unpackMariaDB {
		if err := m.unpackMariaDB(ctx, out); err != nil {
			return fmt.Errorf("unpack MariaDB: %w", err)
		}
	}
	paths := Locate()
	if p.FetchJars {
		dir, err := KafkaDir()
		if err != nil {
			return err
		}
		fmt.Fprintf(out, "fetching the jars of Kafka %s\n", KafkaVersion)
		if err := fetchKafka(ctx, paths.Maven, dir, out); err != nil {
			return err
		}
	}
	return nil
}

// confirm looks again: a package may lack what a run needs.
func (m *machine) confirm(ctx context.Context, out io.Writer, items []Item) error {
	p := m.plan(ctx, items)
	if p.Empty() {
		fmt.Fprintln(out, "Everything is there.")
		return nil
	}
	fmt.Fprintln(out, p)
	return p.missing("still missing after the installation")
}

// missing says why nothing was installed.
func (p Plan) missing(why string) error {
	return fmt.Errorf("%w (%s). To install manually:\n%s", ErrMissing, why, p.commands())
}

func (p Plan) commands() string { return "  " + strings.Join(p.Commands, "\n  ") }

type answer int

const (
	unasked answer = iota
	declined
	agreed
)

// agreed asks if somebody is there to answer. No answer is a no.
func (o Options) agreed() answer {
	if o.Yes || os.Getenv("YES") == "1" || os.Getenv("CI") == "true" {
		return agreed
	}
	f, ok := o.In.(*os.File)
	if !ok || !term.IsTerminal(int(f.Fd())) {
		return unasked
	}
	fmt.Fprint(o.Out, "Go ahead? [y/N] ")
	line, _ := bufio.NewReader(o.In).ReadString('\n') // an error leaves the line empty
	switch strings.ToLower(strings.TrimSpace(line)) {
	case "y", "yes":
		return agreed
	}
	return declined
}
