//go:build linux

package main

import (
	"path/filepath"
	"strings"
	"testing"

	"mailproof/internal/docgen"
)

// The tests that the manual shows are copies of files that CI runs.
func TestDocsShowTheExamplesThatRun(t *testing.T) {
	for _, example := range []struct{ page, block, language, file string }{
		{"docs/fakes/smtp-server.md", "go-test", "go", "fakes/smtp/example_retry_test.go"},
		{"docs/fakes/resend-api.md", "go-test", "go", "fakes/resendapi/example_retry_test.go"},
		{"docs/system/send-from-go.md", "go-send", "go", "system/monolith/example_send_test.go"},
		{"docs/system/send-from-go.md", "go-outbox", "go", "system/outbox/example_request_test.go"},
		{"docs/system/send-in-a-transaction.md", "psycopg", "python", "examples/sql/python/refunds.py"},
		{"docs/system/send-in-a-transaction.md", "pdo", "php", "examples/sql/php/refunds.php"},
		{"docs/system/send-in-a-transaction.md", "jdbc", "java", "examples/sql/java/Refunds.java"},
		{"docs/system/send-in-a-transaction.md", "database-sql", "go", "system/monolith/example_sql_test.go"},
		{"docs/system/send-in-a-transaction.md", "shop-yaml", "yaml", "examples/monolith/shop/mailproof.yaml"},
		{"docs/fakes/replace-mailpit.md", "pytest", "python", "examples/inbox/pytest/test_reset.py"},
		{"docs/fakes/replace-mailpit.md", "playwright", "js", "examples/inbox/playwright/reset.spec.js"},
	} {
		code := read(t, example.file)
		if example.language == "go" {
			_, code, _ = strings.Cut(code, "\n\n") // the reader has a package clause of their own
		}
		docgen.Block(t, filepath.Join(repository, example.page), example.block, "```"+example.language+"\n"+code+"```")
	}
}
