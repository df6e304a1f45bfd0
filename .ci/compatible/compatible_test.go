package main

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

type files = map[string]string

const (
	ordersGo  = "package orders\nvar schema = Schema{VersionTable: \"goose_orders\"}\n"
	ordersSQL = "CREATE TABLE orders ();\n"
)

// tree writes a small release with some files replaced. An empty text removes its file.
func tree(t *testing.T, changes files) string {
	all := files{
		"go.mod": "module shop\n\ngo 1.26\n", upgradePage: "# Upgrading\n",
		"system/orders/orders.go": ordersGo, "system/orders/migrations/00001_orders.sql": ordersSQL,
		"fakes/internal/core/core.go": "package core\ntype SMS struct{ To, Body string }\nfunc Helper() {}\n",
		"fakes/providers/sms.go":      "package providers\nimport \"shop/fakes/internal/core\"\ntype SMS = core.SMS\n",
		"fakes/base/server.go":        "package base\ntype Server struct{}\nfunc (*Server) Heal() {}\n",
		"fakes/smtp/server.go":        "package smtp\nimport \"shop/fakes/base\"\ntype Server struct{ *base.Server }\n",
		"fakes/ledger/totals.go":      "package ledger\ntype Totals struct{ Sent, Doubled int }\n",
		"fakes/control/control.go":    "package control\nfunc Texts() {}\n",
		"system/send/send.go":         "package send\nfunc Cancel() {}\n",
	}
	for _, dir := range promised {
		all[dir+"/doc.go"] = "package " + filepath.Base(dir) + "\n"
	}
	maps.Copy(all, changes)
	root := t.TempDir()
	for name, text := range all {
		if text == "" {
			continue
		}
		path := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return root
}

func TestChangesSinceTheRelease(t *testing.T) {
	const released = "system/orders/migrations/00001_orders.sql"
	withoutField := "package ledger\ntype Totals struct{ Sent int }\n"
	for name, c := range map[string]struct {
		check   string
		changes files
		want    []string
	}{
		"a new migration":     {"migrations", files{"system/orders/migrations/00002_more.sql": "SELECT 1;"}, nil},
		"an edited migration": {"migrations", files{released: ordersSQL + "-- a comment\n"}, []string{"00001_orders.sql of goose_orders"}},
		"a renamed migration": {"migrations", files{released: "", "system/orders/migrations/00001_new.sql": ordersSQL}, []string{"00001_orders.sql"}},
		"a moved package": {"migrations", files{
			"system/orders/orders.go": "", released: "", "system/a/b/orders.go": ordersGo, "system/a/b/00001_orders.sql": ordersSQL,
		}, nil},
		"another version table": {"migrations", files{"system/orders/orders.go": strings.Replace(ordersGo, "goose_", "v_", 1)}, []string{"goose_orders"}},

		"a new name":                 {"api", files{"fakes/smtp/more.go": "package smtp\nfunc More() {}\n"}, nil},
		"a package that is free":     {"api", files{"fakes/control/control.go": "package control\n"}, nil},
		"a removed field":            {"api", files{"fakes/ledger/totals.go": withoutField}, []string{"`ledger.Totals.Doubled`"}},
		"an announced break":         {"api", files{"fakes/ledger/totals.go": withoutField, upgradePage: "| `ledger.Totals.Doubled` |"}, nil},
		"another announced break":    {"api", files{"fakes/ledger/totals.go": withoutField, upgradePage: "`ledger.Totals`"}, []string{"Doubled"}},
		"a removed function of send": {"api", files{"system/send/send.go": ""}, []string{"`send.Cancel`"}},
		"a removed method": {
			"api", files{"fakes/base/server.go": "package base\ntype Server struct{}\n"}, []string{"`base.Server.Heal`", "`smtp.Server.Heal`"},
		},
		"a field behind an alias": {
			"api", files{"fakes/internal/core/core.go": "package core\ntype SMS struct{ To string }\n"}, []string{"`providers.SMS.Body`"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			breaches, err := checks[c.check](tree(t, nil), tree(t, c.changes))
			if err != nil {
				t.Fatal(err)
			}
			if !slices.EqualFunc(breaches, c.want, strings.Contains) {
				t.Errorf("the breaches are %q, want %q", breaches, c.want)
			}
		})
	}
}

func TestAPackageMayBeNewerThanTheRelease(t *testing.T) {
	without := tree(t, files{"system/send/doc.go": "", "system/send/send.go": ""})
	if breaches, err := unannouncedBreaks(without, tree(t, nil)); err != nil || len(breaches) > 0 {
		t.Errorf("the breaches are %q and the error is %v, want neither", breaches, err)
	}
	if _, err := unannouncedBreaks(without, without); err == nil {
		t.Error("a promised package is missing, and there is no error")
	}
}

func TestAMissingReleaseSaysHowToFetchIt(t *testing.T) {
	if _, err := run([]string{"migrations", "0000000"}); err == nil || !strings.Contains(err.Error(), "--unshallow") {
		t.Errorf("the error is %v, want the command that fetches the history", err)
	}
}
