package reports

import (
	"slices"
	"strings"

	"mailproof/harness/summary"
)

// UserTemplatesNote says what was not compared because the templates were the user's, or is empty.
func UserTemplatesNote(s summary.Run) string {
	var names []string
	for _, sc := range s.Scenarios {
		names = append(names, sc.UserTemplates...)
	}
	if len(names) == 0 {
		return ""
	}
	slices.Sort(names)
	return "The wording of your templates was not compared, only the recipient, the key, the same bytes in each attempt, " +
		"and that no email holds another customer's values. Your templates: " + strings.Join(slices.Compact(names), ", ") + "."
}
