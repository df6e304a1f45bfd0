//go:build linux

package schema

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"mailproof/apptest/application"
	"mailproof/internal/docgen"
)

const repository = "../../"

func printed(t *testing.T) string {
	t.Helper()
	var b strings.Builder
	require.NoError(t, Write(&b))
	return b.String()
}

func load(t *testing.T, dir, text string) (application.File, error) {
	t.Helper()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "mailproof.yaml"), []byte(text), 0o644))
	return application.Load(dir)
}

func validator(t *testing.T) func(text string) error {
	t.Helper()
	doc, err := jsonschema.UnmarshalJSON(strings.NewReader(printed(t)))
	require.NoError(t, err)
	compiler := jsonschema.NewCompiler()
	require.NoError(t, compiler.AddResource("schema.json", doc))
	compiled, err := compiler.Compile("schema.json")
	require.NoError(t, err)
	return func(text string) error {
		var file any
		require.NoError(t, yaml.Unmarshal([]byte(text), &file), text)
		return compiled.Validate(file)
	}
}

func TestDocsDescribeEveryField(t *testing.T) {
	schema := printed(t)
	docgen.File(t, repository+"docs/reference/mailproof.schema.json", schema)
	table := docgen.Header("field", "type", "default", "meaning")
	for _, f := range fields {
		require.Contains(t, schema, f.text, "%s is no field", f.path)
		table += docgen.Row(docgen.Code(f.path), f.form, docgen.Code(f.preset), f.text)
	}
	docgen.Block(t, repository+"docs/reference/mailproof-yaml.md", "fields", table)
}

func TestWritingADefaultChangesNothing(t *testing.T) {
	dir := t.TempDir()
	effective := func(path, preset string) application.File {
		file := object{"order": "x", "cancel": "x", "flood": "x", "allow": object{}, "processes": object{"NAME": object{"run": "x"}}}
		parent, names := file, strings.Split(path, ".")
		for _, name := range names[:len(names)-1] {
			parent = parent[name].(object)
		}
		parent[names[len(names)-1]] = preset
		text, err := yaml.Marshal(file)
		require.NoError(t, err)
		f, err := load(t, dir, string(text))
		require.NoError(t, err)
		f.WithinWritten, f.Domain, f.Allow.P95 = false, f.Address(1), f.Allow.MostP95()
		f.Allow.FailedOrders = cmp.Or(f.Allow.FailedOrders, new(application.Any))
		return f
	}
	for _, f := range fields {
		// These two get their defaults only when a system starts.
		if f.preset != "" && f.path != "smtp-ports" && f.path != "start-timeout" {
			assert.EqualExportedValues(t, effective("order", "x"), effective(f.path, f.preset), f.path)
		}
	}
}

func TestSchemaAgreesWithTheParser(t *testing.T) {
	validate, dir := validator(t), t.TempDir()
	for valid, lines := range map[bool][]string{
		true: {
			"within: 90", "within: 1.5", "within: '90'", "within: 1m 30s", "within: 1.5 Min", "within: 2 days", "quiet: 500ms", "quiet: .5s", "within:",
			"orders: '7'", "idempotent: yes", "prepare-each-run: Never", "prepare-each-run: on", "prepare: true", "allow:", "allow: {lost: ANY, failed-orders: 2, avoidable: '1'}",
			"services: postgres, redis", "services: [PostgreSQL, mariadb, valkey, kafka, rabbitmq, mysql, ~]", "services: ''",
			"smtp-ports: 2525", "smtp-ports: 25, 26", "smtp-ports: ['25', 26]", "smtp-ports: []",
			"share: /run/postgresql", "share: [../uploads, ~/.cache]", "share: []",
			"env: [A=b, C=]", "env: {A: 1, B: true, C: }", "processes: {a: x}", "processes: {a: {run: x, single: yes, kill: Off, again: 5}}",
			"x-base: &b {run: x, kill: false}\nprocesses: {a: {<<: *b, single: y}}",
		},
		false: {
			"ordres: 3", "idempotent: never", "prepare-each-run: always", "orders: many", "orders: 1.5", "within: soon", "within: 1 30s", "within: -1", "prepare: [a]",
			"allow: {lots: 1}", "allow: {lost: all}", "allow: {lost: -1}", "allow: {x-a: 1}", "services: [postgress]", "services: postgresredis",
			"smtp-ports: [smtp]", "share: {a: b}", "env: [A]", "env: {A: [b]}", "processes: [a]", "processes: {a: }", "processes: {a: {again: 1s}}",
			"processes: {a: {run: x, singel: yes}}", "processes: {a: {run: x, kill: nope}}",
		},
	} {
		for _, line := range lines {
			text := "order: x\n" + line
			_, err := load(t, dir, text)
			assert.Equal(t, valid, err == nil, "parser: %s: %v", line, err)
			err = validate(text)
			assert.Equal(t, valid, err == nil, "schema: %s: %v", line, err)
		}
	}
	assert.NoError(t, validate("workload: x"))
	assert.Error(t, validate("prepare: x"), "neither order nor workload")
}

func TestSchemaAcceptsTheExamples(t *testing.T) {
	validate := validator(t)
	files, err := filepath.Glob(repository + "examples/*/mailproof.yaml")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		assert.NoError(t, validate(string(text)), file)
	}
}

func TestMessagesSayWhatIsWanted(t *testing.T) {
	validate := validator(t)
	for line, want := range map[string]string{"services: [mongo]": "redis, rabbitmq or kafka", "within: soon": "30s, 5m or 1h", "orders: many": "a whole number"} {
		err := validate("order: x\n" + line)
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), `\s`, "no regular expression")
	}
}

// Ajv's strict mode refuses unknown keywords, lists of types, and a required property that is not defined beside it.
func TestSchemaKeepsAjvsStrictRules(t *testing.T) {
	known := strings.Fields("$schema title description default examples pattern minimum")
	var check func(schema any)
	check = func(schema any) {
		s, _ := schema.(object) // or true or false
		for keyword, v := range s {
			switch keyword {
			case "properties", "patternProperties":
				for _, member := range v.(object) {
					check(member)
				}
			case "anyOf", "allOf":
				for _, member := range v.([]any) {
					check(member)
				}
			case "if", "then", "else", "not", "items", "additionalProperties":
				check(v)
			case "type":
				assert.IsType(t, "", v)
			case "required":
				assert.Contains(t, s["properties"], v.([]any)[0])
			default:
				assert.Contains(t, known, keyword)
			}
		}
	}
	doc, err := jsonschema.UnmarshalJSON(strings.NewReader(printed(t)))
	require.NoError(t, err)
	check(doc)
}
