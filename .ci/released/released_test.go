package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// project is a small repository with one name of each kind that the source shows.
var project = map[string]string{
	"go.mod":   "module shop\n\ngo 1.26\n",
	"Makefile": "GO := go\nbuild:\nbench: build\n",
	namesFile:  "",
	"cmd/shop/main.go": `package main
import ("net/http"; "os")
func route(mux *http.ServeMux, pattern string) { mux.Handle(pattern, nil) }
func main() {
	for _, op := range []string{"pay", "cancel"} { route(http.NewServeMux(), "POST /orders/"+op) }
	_ = os.Getenv("COLOUR")
}`,
	"mail/mail.go":                 "package mail\nimport \"shop/internal/ledger\"\ntype Totals = ledger.Totals\nfunc Send() {}\n",
	"internal/ledger/ledger.go":    "package ledger\ntype Totals struct{ Sent, Doubled int }\n",
	"system/migrations/00001_.sql": "CREATE TABLE orders ();\n",
}

type repository struct {
	*testing.T
	root string
}

func newRepository(t *testing.T) repository {
	r := repository{t, t.TempDir()}
	for name, text := range project {
		r.write(name, text)
	}
	r.git("init")
	return r
}

func (r repository) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r repository) write(name, text string) {
	r.must(os.MkdirAll(filepath.Dir(filepath.Join(r.root, name)), 0o755))
	r.must(os.WriteFile(filepath.Join(r.root, name), []byte(text), 0o644))
}

func (r repository) remove(name, text string) {
	body, err := os.ReadFile(filepath.Join(r.root, name))
	r.must(err)
	r.write(name, strings.Replace(string(body), text, "", 1))
}

func (r repository) git(args ...string) string {
	out, err := output(r.root, "git", append([]string{"-c", "user.name=test", "-c", "user.email=test@example.test", "-c", "commit.gpgsign=false"}, args...)...)
	r.must(err)
	return strings.TrimSpace(out)
}

func (r repository) commit() string {
	r.git("add", "--", ".", ":!bin")
	r.git("commit", "--no-verify", "-m", "change")
	return r.git("rev-parse", "HEAD")
}

// finds returns a function that expects one breach for each text.
func (r repository) finds(texts ...string) func([]string, error) {
	return func(breaches []string, err error) {
		r.Helper()
		r.must(err)
		if !slices.EqualFunc(breaches, texts, strings.Contains) {
			r.Errorf("breaches are %q, want %q", breaches, texts)
		}
	}
}

func TestARemovedNameCannotBeHidden(t *testing.T) {
	r := newRepository(t)
	r.commit()
	r.finds("make target bench", "make target build", "shop route POST /orders/cancel", "shop route POST /orders/pay", "shop variable COLOUR")(checkNames(r.root))
	r.finds()(addNames(r.root, ""))
	r.commit()
	r.finds()(checkNames(r.root))

	const gone = "shop route POST /orders/cancel"
	r.remove("cmd/shop/main.go", `, "cancel"`)
	r.finds(gone + ": removed")(addNames(r.root, ""))
	r.remove(namesFile, gone+"\n")
	r.commit()
	r.finds(gone+": removed", gone+": not listed")(checkNames(r.root))
}

func TestTheMarkDoesNotExcuseANameThatWasRequired(t *testing.T) {
	l := list{}
	l.add("a\na" + absentMark + "\nb" + absentMark)
	if !l["a"] || l["b"] || len(l) != 2 {
		t.Errorf("list is %v, want a required and b not", l)
	}
}

func TestRemovedGoNamesAreFound(t *testing.T) {
	r := newRepository(t)
	then, err := publicPackages(r.root, "./...")
	r.must(err)
	r.remove("mail/mail.go", "func Send() {}")
	r.remove("internal/ledger/ledger.go", ", Doubled")
	r.write("mail/more.go", "package mail\nfunc Added() {}\n")
	now, err := publicPackages(r.root, "./...")
	r.finds("Send: removed", "Totals.Doubled: removed")(incompatible(then, now), err)
}

func TestATypeMayMoveIfItKeepsItsMembers(t *testing.T) {
	r := newRepository(t)
	r.write("mail/queue.go", "package mail\ntype Queue struct{ Name, Lane string }\nfunc Open(*Queue) {}\n")
	then, err := publicPackages(r.root, "./...")
	r.must(err)
	r.write("queue/queue.go", "package queue\ntype Queue struct{ Name string }\n")
	r.write("mail/queue.go", "package mail\nimport \"shop/queue\"\ntype Queue = queue.Queue\nfunc Open(*queue.Queue) {}\n")
	now, err := publicPackages(r.root, "./...")
	r.finds("Queue.Lane: removed")(incompatible(then, now), err)
}

func TestOnlyNewMigrationsMayChange(t *testing.T) {
	r := newRepository(t)
	released := r.commit()
	r.write("system/migrations/00002_.sql", "DROP TABLE orders;\n")
	r.commit()
	r.finds()(checkMigrations(r.root, released))
	r.remove("system/migrations/00001_.sql", ";")
	r.finds("00001_.sql")(checkMigrations(r.root, released))
}

func TestAShallowCloneIsRefused(t *testing.T) {
	r := newRepository(t)
	released := r.commit()
	r.write("README.md", "shop")
	r.commit()
	r.must(wholeHistory(r.root, released))
	clone := t.TempDir()
	r.git("clone", "--depth", "1", "file://"+r.root, clone)
	if err := wholeHistory(clone, released); err == nil || !strings.Contains(err.Error(), "--unshallow") {
		t.Errorf("error is %v, want the command that fetches the history", err)
	}
}

func TestANewPublicNameMustBeListed(t *testing.T) {
	r := newRepository(t)
	commit := r.commit()
	r.write("mail/new.go", "package mail\ntype row struct{ ID int }\nfunc Rows() []row { return nil }\nfunc private() {}\n")
	r.write("internal/ledger/new.go", "package ledger\nfunc Hidden() {}\n")
	r.finds("mail.Rows: a new", "mail.Rows.ID: a new")(checkPublic(r.root, commit))
	r.finds()(listPublic(r.root, commit))
	r.finds()(checkPublic(r.root, commit))
}
