package send

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// The manual names these modules. Each further one would be compiled into the program of every user.
func TestImportsFewModules(t *testing.T) {
	listed, err := exec.CommandContext(t.Context(), "go", "list", "-deps", "-f", "{{with .Module}}{{.Path}}{{end}}", ".").Output()
	if err != nil {
		t.Fatal(err)
	}
	for _, module := range slices.Compact(slices.Sorted(strings.FieldsSeq(string(listed)))) {
		isOfPgxOrGo := strings.HasPrefix(module, "github.com/jackc/") || strings.HasPrefix(module, "golang.org/x/")
		if !isOfPgxOrGo && module != "mailproof" {
			t.Errorf("package send imports the module %s", module)
		}
	}
}
