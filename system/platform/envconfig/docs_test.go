package envconfig

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/internal/docgen"
)

const (
	repository   = "../../.."
	settingsPage = repository + "/docs/reference/settings.md"
)

// The structs are read from their source, because that of bookingd is in a package main.
var services = []struct{ name, dir, config string }{
	{"bookingd", "system/cmd/bookingd", "config"},
	{"notifyd", "system/notifyd/config", "Config"},
	{"monolithd", "system/monolith", "Config"},
}

func TestDocsListEverySetting(t *testing.T) {
	variables := map[string][]reflect.StructTag{}
	for _, s := range services {
		variables[s.name] = tags(t, s.dir, s.config)
	}
	docgen.Block(t, settingsPage, "bookingd", settingsTable(t, "BOOKINGD_", variables["bookingd"]))
	docgen.Block(t, settingsPage, "notifyd", settingsTable(t, "NOTIFYD_", variables["notifyd"]))
	docgen.Block(t, settingsPage, "monolithd", monolithSettings(t, variables["monolithd"], variables["notifyd"]))
}

// monolithSettings only names the variables whose row would repeat a row of notifyd.
func monolithSettings(t *testing.T, monolithd, notifyd []reflect.StructTag) string {
	t.Helper()
	var own []reflect.StructTag
	var shared []string
	for _, tag := range monolithd {
		hasSameRow := func(other reflect.StructTag) bool {
			differs := func(key string) bool { return tagOf("MONOLITHD_", tag, key) != tagOf("NOTIFYD_", other, key) }
			return !slices.ContainsFunc([]string{"env", "required", "envDefault", "doc"}, differs)
		}
		if slices.ContainsFunc(notifyd, hasSameRow) {
			shared = append(shared, "MONOLITHD_"+tag.Get("env"))
		} else {
			own = append(own, tag)
		}
	}
	return settingsTable(t, "MONOLITHD_", own) +
		"\nThese variables have the same default and meaning as [their counterparts in notifyd](#notifyd): " + docgen.Code(shared...) + ".\n"
}

func TestASettingOfMonolithdKeepsItsRowUnlessNotifydHasTheSame(t *testing.T) {
	t.Parallel()
	notifyd := []reflect.StructTag{`env:"LEASE" envDefault:"45s" doc:"a time"`}
	for tag, hasRow := range map[reflect.StructTag]bool{
		notifyd[0]: false,
		`env:"LEASE" envDefault:"1m" doc:"a time"`:                  true,
		`env:"LEASE" envDefault:"45s" doc:"another time"`:           true,
		`env:"LEASE" required:"true" envDefault:"45s" doc:"a time"`: true,
		`env:"LEASE" monolithd.envDefault:"1m" doc:"a time"`:        true,
	} {
		text := monolithSettings(t, []reflect.StructTag{tag}, notifyd)
		require.Equal(t, 1, strings.Count(text, "`MONOLITHD_LEASE`"), tag)
		require.Equal(t, hasRow, strings.Contains(text, "| `MONOLITHD_LEASE` |"), tag)
	}
}

// The harness lists the settings of a run that differ from these.
func TestDocsGiveTheHarnessEveryDefault(t *testing.T) {
	var lines []string
	for _, s := range services {
		for _, tag := range tags(t, s.dir, s.config) {
			prefix := strings.ToUpper(s.name) + "_"
			lines = append(lines, fmt.Sprintf(`  "%s": {"default": %q, "secret": %t}`, prefix+tag.Get("env"), tagOf(prefix, tag, "envDefault"), tag.Get("secret") != ""))
		}
	}
	docgen.File(t, repository+"/harness/targets/settings/defaults.json", "{\n"+strings.Join(lines, ",\n")+"\n}\n")
}

var requirementCode = regexp.MustCompile(`\b(M6|A1|A2|OB|TRAP|CASE)-\w`)

func settingsTable(t *testing.T, prefix string, variables []reflect.StructTag) string {
	t.Helper()
	escape := strings.NewReplacer("|", `\|`, "<", "&lt;", "*", `\*`)
	rows := []string{"| variable | default | meaning |\n|---|---|---|\n"}
	for _, tag := range variables {
		name := tag.Get("env")
		doc := tagOf(prefix, tag, "doc")
		value := tagOf(prefix, tag, "envDefault")
		require.NotEmpty(t, doc, "%s%s has no help text", prefix, name)
		require.NotRegexp(t, requirementCode, doc, "%s%s: say the fact, not the code of a requirement", prefix, name)
		if tagOf(prefix, tag, "required") != "" {
			value = "**required**"
		} else if value != "" {
			value = "`" + value + "`"
		}
		rows = append(rows, fmt.Sprintf("| `%s%s` | %s | %s |\n", prefix, name, value, escape.Replace(doc)))
	}
	return strings.Join(rows, "")
}

// tags returns the tags of a struct's variables, with those of the structs that it embeds.
func tags(t *testing.T, dir, name string) (found []reflect.StructTag) {
	t.Helper()
	file, fields := findStruct(t, dir, name)
	for _, f := range fields {
		if f.Tag != nil {
			tag, err := strconv.Unquote(f.Tag.Value)
			require.NoError(t, err)
			if tag != `env:"-"` {
				found = append(found, reflect.StructTag(tag))
			}
		} else if len(f.Names) == 0 {
			switch embedded := f.Type.(type) {
			case *ast.Ident:
				found = append(found, tags(t, dir, embedded.Name)...)
			case *ast.SelectorExpr:
				found = append(found, tags(t, importedDir(t, file, fmt.Sprint(embedded.X)), embedded.Sel.Name)...)
			default:
				t.Fatalf("%s.%s embeds a %T, which this test cannot read", dir, name, embedded)
			}
		}
	}
	return found
}

func findStruct(t *testing.T, dir, name string) (*ast.File, []*ast.Field) {
	t.Helper()
	sources, err := filepath.Glob(filepath.Join(repository, dir, "*.go"))
	require.NoError(t, err)
	for _, source := range slices.DeleteFunc(sources, isTest) {
		file, err := parser.ParseFile(token.NewFileSet(), source, nil, parser.SkipObjectResolution)
		require.NoError(t, err)
		for node := range ast.Preorder(file) {
			if spec, ok := node.(*ast.TypeSpec); ok && spec.Name.Name == name {
				return file, spec.Type.(*ast.StructType).Fields.List
			}
		}
	}
	t.Fatalf("%s has no type %s", dir, name)
	return nil, nil
}

func isTest(source string) bool { return strings.HasSuffix(source, "_test.go") }

func importedDir(t *testing.T, file *ast.File, name string) string {
	t.Helper()
	for _, imported := range file.Imports {
		dir := strings.TrimPrefix(strings.Trim(imported.Path.Value, `"`), "mailproof/")
		if imported.Name.String() == name || imported.Name == nil && path.Base(dir) == name {
			return dir
		}
	}
	t.Fatalf("package %s does not import %s", file.Name, name)
	return ""
}

// The variables of mailproof have no struct. The page names each, also those that mailproof sets for its own children.
func TestDocsNameEveryVariableOfMailproof(t *testing.T) {
	t.Parallel()
	names := func(pattern string, text []byte) (found []string) {
		for _, m := range regexp.MustCompile(pattern).FindAllSubmatch(text, -1) {
			found = append(found, string(m[1]))
		}
		return found
	}
	var inCode []string
	for _, dir := range []string{"apptest", "benchmarks", "cmd", "fakes", "harness", "internal", "loadgen", "reports", "scenarios"} {
		require.NoError(t, filepath.WalkDir(filepath.Join(repository, dir), func(name string, _ fs.DirEntry, err error) error {
			if err != nil || filepath.Ext(name) != ".go" || isTest(name) {
				return err
			}
			source, err := os.ReadFile(name)
			inCode = append(inCode, names(`"(MAILPROOF_\w+)"`, source)...)
			return err
		}))
	}
	page, err := os.ReadFile(settingsPage)
	require.NoError(t, err)
	set := func(all []string) []string { return slices.Compact(slices.Sorted(slices.Values(all))) }
	require.NotEmpty(t, inCode)
	require.Equal(t, set(inCode), set(names("`(MAILPROOF_\\w+)`", page)), "edit the last section of docs/reference/settings.md")
}
