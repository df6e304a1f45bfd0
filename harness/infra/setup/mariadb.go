package setup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// MariaDB's packages conflict with MySQL's. Beside MySQL they are therefore unpacked into the
// user's cache, which needs no rights and changes nothing that dpkg manages.

var (
	mysqlPackage = regexp.MustCompile(`^(mysql|mysql-community|percona-server)-(server|client)`)
	newPackage   = regexp.MustCompile(`(?m)^Inst (\S+)`)
)

// unpackedPrograms are the programs that a run starts, by their path in the packages.
var unpackedPrograms = []string{"usr/sbin/mariadbd", "usr/bin/mariadb-install-db"}

// launcher starts an unpacked program with the libraries and the data files that were unpacked too.
const launcher = `#!/bin/sh
root=${0%%/bin/*}
for dir in "$root"/usr/lib/*-linux-gnu* "$root"/lib/*-linux-gnu*; do
  LD_LIBRARY_PATH=$dir${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH}
done
export LD_LIBRARY_PATH
exec "$root/%s" "$@" --basedir="$root/usr"
`

func mariaDBDir() (string, error) {
	cache, err := os.UserCacheDir()
	return filepath.Join(cache, "mailproof", "mariadb"), err
}

// mariaDBItem prefers the machine's own MariaDB to the unpacked one.
func mariaDBItem() Item {
	installed := programItem(MariaDB, "mariadbd", "mariadb-install-db", "my_print_defaults")
	dir, err := mariaDBDir()
	if unpacked := filepath.Join(dir, "bin", "mariadbd"); err == nil && !installed.Found && isFile(unpacked) {
		return Item{Name: MariaDB, Found: true, Path: unpacked}
	}
	return installed
}

// blocksMariaDB reports whether apt could install MariaDB only by removing a package.
func (m *machine) blocksMariaDB(ctx context.Context) bool {
	for name := range m.installed(ctx) { // apt may have no package lists yet
		if mysqlPackage.MatchString(name) {
			return true
		}
	}
	return m.conflict(ctx, strings.Fields(packageOf[MariaDB])) != ""
}

// unpackMariaDB makes the folder last, so that it never holds half a server.
func (m *machine) unpackMariaDB(ctx context.Context, out io.Writer) error {
	dir, err := mariaDBDir()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
		return err
	}
	work, err := os.MkdirTemp(filepath.Dir(dir), ".mariadb-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(work) }() // it is only a cache
	root := filepath.Join(work, "root")
	for _, sub := range []string{"lists/partial", "root/bin"} {
		if err := os.MkdirAll(filepath.Join(work, sub), 0o755); err != nil {
			return err
		}
	}
	archives, err := m.download(ctx, out, work, strings.Fields(packageOf[MariaDB]))
	if err != nil {
		return err
	}
	for _, archive := range archives {
		if err := m.exec(ctx, out, "dpkg-deb", "--extract", archive, root); err != nil {
			return err
		}
	}
	for _, program := range unpackedPrograms {
		if !isFile(filepath.Join(root, program)) {
			return fmt.Errorf("the packages have no %s", program)
		}
		if err := os.WriteFile(filepath.Join(root, "bin", filepath.Base(program)), fmt.Appendf(nil, launcher, program), 0o755); err != nil {
			return err
		}
	}
	if err := os.Rename(root, dir); !errors.Is(err, os.ErrExist) { // else another setup was faster
		return err
	}
	return nil
}

// download fetches packages into dir, with the dependencies that the machine lacks, and returns the
// files. It uses package lists of its own, because only root may update the machine's.
func (m *machine) download(ctx context.Context, out io.Writer, dir string, packages []string) ([]string, error) {
	apt := func(args ...string) []string {
		return slices.Concat([]string{
			"env", "--chdir", dir, "apt-get", "-q", "-o", "APT::Sandbox::User=root", // apt's own user cannot enter dir
			"-o", "Dir::State::Lists=" + filepath.Join(dir, "lists"), "-o", "Dir::Cache=" + dir,
		}, args)
	}
	// A broken third-party source fails the update, although the distribution's lists have arrived.
	updateErr := m.exec(ctx, out, apt("update")...)
	simulated := m.text(ctx, append(apt("--simulate", "install", "--no-install-recommends", "--no-upgrade"), packages...)...)
	for _, match := range newPackage.FindAllStringSubmatch(simulated, -1) {
		if !slices.Contains(packages, match[1]) {
			packages = append(packages, match[1])
		}
	}
	if err := m.exec(ctx, out, append(apt("download"), packages...)...); err != nil {
		return nil, errors.Join(updateErr, err)
	}
	entries, err := os.ReadDir(dir)
	var archives []string
	for _, entry := range entries {
		if strings.HasSuffix(entry.Name(), ".deb") {
			archives = append(archives, filepath.Join(dir, entry.Name()))
		}
	}
	return archives, err
}
