package reports

import (
	"cmp"
	"fmt"
	"strings"

	"mailproof/harness/infra"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
)

// Infrastructure names the servers of a run and their versions.
func Infrastructure(v infra.Versions) string {
	if v == (infra.Versions{}) {
		return "no infrastructure was started"
	}
	if v.RabbitMQ == "" {
		return postgresName(v.Postgres)
	}
	return fmt.Sprintf("%s, RabbitMQ %s, Kafka %s", postgresName(v.Postgres), v.RabbitMQ, v.Kafka)
}

// origin says in Markdown how, and by which commit, the run was made.
func origin(s summary.Run) string {
	servers := Infrastructure(s.Versions)
	if s.NotRun != "" && s.Verdict == verify.Undecided {
		servers = "interrupted before the servers were ready"
	}
	program := cmp.Or(s.Program, "a release that did not record its commit")
	return Markdown(fmt.Sprintf("Seed %d, %.0f s, %s. Run by %s.", s.Seed, s.Seconds, servers, program))
}

func postgresName(v string) string {
	if strings.HasPrefix(v, "PostgreSQL") {
		return v
	}
	return "Postgres " + v
}
