// Package setup finds the servers that a run needs, and installs missing ones.
//
// Guarantees:
//
//   - Nothing is changed before the user agrees, or YES=1 or CI=true is set.
//   - No service is started or enabled.
//   - Files that it moves for an installation are restored, even after a failure.
//
// It must import neither infra nor system/.
package setup

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"sort"
	"strconv"
)

// MinPostgres is the oldest major version that serves: 14 brought
// idle_session_timeout, 15 is what Debian 12 ships and what is tested.
const MinPostgres = 15

// MinJava is the oldest release that Kafka 4 runs on.
const MinJava = 17

// KafkaVersion is the release whose jars are fetched.
const KafkaVersion = "4.3.1"

// Paths is where the servers are; an empty field is a server that is missing.
type Paths struct {
	PostgresBin  string // directory of initdb and postgres
	RabbitMQBin  string // directory of the scripts, not the wrappers of Debian
	Epmd         string // Erlang's port mapper
	ErlangBin    string // directory of erl
	Java         string // file
	JavaMajor    int
	Maven        string // file
	KafkaLib     string // directory of jars
	KafkaVersion string
}

// Locate looks for the servers in the places where packages put them, then
// along PATH. It starts at most "java -version".
func Locate() Paths {
	var p Paths
	if dir := os.Getenv(postgresVariable); dir != "" {
		p.PostgresBin, _ = chosenPostgres(dir) // CheckServerDirs reports the error
	} else {
		p.PostgresBin, _ = locatePostgres("/usr/lib/postgresql")
	}
	p.RabbitMQBin, p.ErlangBin, p.Epmd = locateRabbitMQ(os.Getenv(RabbitMQVariable))
	p.Java, p.JavaMajor = locateJava("/usr/lib/jvm")
	p.Maven = lookPath("mvn")
	if dir, err := KafkaDir(); err == nil && kafkaComplete(dir) {
		p.KafkaLib, p.KafkaVersion = filepath.Join(dir, "lib"), KafkaVersion
	}
	return p
}

// KafkaDir is where Kafka's jars are kept: lib/ with the jars, and their list.
func KafkaDir() (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	return filepath.Join(cache, "mailproof", "kafka-"+KafkaVersion), nil
}

// locatePostgres takes the newest version that Debian's packages have put below
// root, or else what PATH finds.
func locatePostgres(root string) (dir string, major int) {
	found, _ := filepath.Glob(filepath.Join(root, "*", "bin", "initdb")) // only a bad pattern is an error
	sort.Slice(found, func(i, j int) bool { return versionOf(found[i]) > versionOf(found[j]) })
	for _, initdb := range found {
		bin := filepath.Dir(initdb)
		if v := versionOf(initdb); v >= MinPostgres && isFile(filepath.Join(bin, "postgres")) {
			return bin, v
		}
	}
	initdb := lookPath("initdb")
	if initdb == "" {
		return "", 0
	}
	initdb, err := filepath.EvalSymlinks(initdb)
	if err != nil {
		return "", 0
	}
	bin := filepath.Dir(initdb)
	v := postgresVersion(filepath.Join(bin, "postgres"))
	if v < MinPostgres {
		return "", 0
	}
	return bin, v
}

// postgresVariable names the folder of another installation of Postgres than the machine's newest: a conda
// environment, or any other folder with bin/initdb and bin/postgres.
const postgresVariable = "MAILPROOF_POSTGRES_DIR"

// chosenPostgres returns the folder of the programs below dir, or why they do not serve.
func chosenPostgres(dir string) (string, error) {
	bin, err := filepath.Abs(filepath.Join(dir, "bin"))
	if err != nil {
		return "", fmt.Errorf("%s: %w", postgresVariable, err)
	}
	for _, program := range []string{"initdb", "postgres"} {
		if !isFile(filepath.Join(bin, program)) {
			return "", fmt.Errorf("%s: %s has no bin/%s", postgresVariable, dir, program)
		}
	}
	switch major := postgresVersion(filepath.Join(bin, "postgres")); {
	case major == 0:
		return "", fmt.Errorf("%s: \"%s/postgres --version\" prints no version", postgresVariable, bin)
	case major < MinPostgres:
		return "", fmt.Errorf("%s: %s has Postgres %d, and %d or newer is needed", postgresVariable, dir, major, MinPostgres)
	}
	return bin, nil
}

func checkPostgresDir() error {
	dir := os.Getenv(postgresVariable)
	if dir == "" {
		return nil
	}
	_, err := chosenPostgres(dir)
	return err
}

// CheckServerDirs returns an error if MAILPROOF_POSTGRES_DIR or [RabbitMQVariable] names a folder without
// a usable server.
func CheckServerDirs() error { return errors.Join(checkPostgresDir(), CheckRabbitMQDir()) }

// versionOf reads the version out of …/15/bin/initdb.
func versionOf(initdb string) int {
	v, err := strconv.Atoi(filepath.Base(filepath.Dir(filepath.Dir(initdb))))
	if err != nil {
		return 0
	}
	return v
}

var firstNumber = regexp.MustCompile(`\d+`)

func postgresVersion(postgres string) int {
	out, err := exec.Command(postgres, "--version").Output() // "postgres (PostgreSQL) 15.14 …"
	if err != nil {
		return 0
	}
	v, err := strconv.Atoi(firstNumber.FindString(string(out)))
	if err != nil {
		return 0
	}
	return v
}

// RabbitMQVariable names the folder of another installation of RabbitMQ than the machine's: a conda
// environment, or RabbitMQ's unpacked archive for Unix.
const RabbitMQVariable = "MAILPROOF_RABBITMQ_DIR"

// locateRabbitMQ looks below dir, unless that is empty. An Erlang in dir is preferred, because each
// version of RabbitMQ runs on few versions of Erlang.
func locateRabbitMQ(dir string) (scripts, erlangBin, epmd string) {
	erl, epmd, dirs := lookPath("erl"), lookPath("epmd"), rabbitMQDirs()
	if dir != "" {
		dir, _ = filepath.Abs(dir) // without a working directory nothing is found
		dirs = []string{filepath.Join(dir, "lib", "rabbitmq", "sbin"), filepath.Join(dir, "sbin"), filepath.Join(dir, "lib", "rabbitmq", "bin")}
		if own := filepath.Join(dir, "bin", "erl"); isFile(own) {
			erl, epmd = own, filepath.Join(dir, "bin", "epmd")
		}
	}
	if erl != "" {
		erlangBin = filepath.Dir(erl)
	}
	for _, d := range dirs {
		if isFile(filepath.Join(d, "rabbitmq-env")) && isFile(filepath.Join(d, "rabbitmq-server")) {
			return d, erlangBin, epmd
		}
	}
	return "", erlangBin, epmd
}

// CheckRabbitMQDir returns an error if [RabbitMQVariable] names a folder without RabbitMQ.
func CheckRabbitMQDir() error {
	dir := os.Getenv(RabbitMQVariable)
	if scripts, _, _ := locateRabbitMQ(dir); dir == "" || scripts != "" {
		return nil
	}
	return fmt.Errorf("%s: %s has neither lib/rabbitmq/sbin/rabbitmq-server nor sbin/rabbitmq-server", RabbitMQVariable, dir)
}

// rabbitMQDirs avoids what PATH finds on Debian: that wrapper changes user and
// home directory, and with them the cookie and the place of the data.
func rabbitMQDirs() []string {
	dirs := []string{"/usr/lib/rabbitmq/bin"}
	if found := lookPath("rabbitmq-server"); found != "" {
		if real, err := filepath.EvalSymlinks(found); err == nil {
			dirs = append(dirs, filepath.Dir(real))
		}
	}
	return dirs
}

var javaVersion = regexp.MustCompile(`version "(?:1\.)?(\d+)`)

// locateJava prefers JAVA_HOME, as Java's own tools do. If the default is too old, it tries the others below root.
func locateJava(root string) (path string, major int) {
	candidates := []string{lookPath("java")}
	if home := os.Getenv("JAVA_HOME"); home != "" {
		candidates = append([]string{filepath.Join(home, "bin", "java")}, candidates...)
	}
	others, _ := filepath.Glob(filepath.Join(root, "*", "bin", "java")) // only a bad pattern is an error
	for _, c := range append(candidates, others...) {
		if c == "" {
			continue
		}
		out, err := exec.Command(c, "-version").CombinedOutput()
		if err != nil {
			continue
		}
		m := javaVersion.FindSubmatch(out)
		if m == nil {
			continue
		}
		if v, _ := strconv.Atoi(string(m[1])); v >= MinJava {
			return c, v
		}
	}
	return "", 0
}

// systemDirs are often missing from a user's PATH.
var systemDirs = []string{"/usr/local/bin", "/usr/bin", "/usr/sbin", "/usr/local/sbin"}

// lookPath finds a program along PATH, and in systemDirs.
func lookPath(name string) string {
	if p, err := exec.LookPath(name); err == nil {
		if abs, err := filepath.Abs(p); err == nil {
			return abs
		}
	}
	for _, dir := range systemDirs {
		if p := filepath.Join(dir, name); isFile(p) {
			return p
		}
	}
	return ""
}

func isFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && !info.IsDir()
}
