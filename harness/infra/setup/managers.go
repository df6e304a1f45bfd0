package setup

import (
	"cmp"
	"os"
	"os/exec"
)

// packageManager is what advice names. Only apt is ever run.
type packageManager struct {
	program, install string
	packages         map[string]string // where a name differs from Debian's
}

var packageManagers = []packageManager{
	{"apt-get", "install --no-remove --no-install-recommends", nil},
	{"dnf", "install", map[string]string{
		Postgres: "postgresql-server", Java: "java-latest-openjdk-headless", Redis: "valkey", MariaDB: "mariadb-server",
	}},
	{"zypper", "install", map[string]string{
		Postgres: "postgresql-server", Java: "java-21-openjdk-headless", Redis: "valkey", MariaDB: "mariadb",
	}},
	{"pacman", "-S --needed", map[string]string{
		RabbitMQ: "rabbitmq", Java: "jre-openjdk-headless", Redis: "valkey", MariaDB: "mariadb", python: "python",
	}},
	{"apk", "add", map[string]string{Java: "openjdk21-jre-headless", Redis: "valkey", MariaDB: "mariadb mariadb-client"}},
}

// installAdvice is the command that installs an item on this machine.
func installAdvice(name string) []string {
	sudo := "sudo "
	if os.Geteuid() == 0 {
		sudo = ""
	}
	for _, m := range packageManagers {
		if _, err := exec.LookPath(m.program); err == nil {
			return []string{sudo + m.program + " " + m.install + " " + cmp.Or(m.packages[name], packageOf[name])}
		}
	}
	return []string{"# install " + name + " with your package manager"}
}
