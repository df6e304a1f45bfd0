package reports

import (
	"slices"
	"strings"

	"mailproof/harness/summary"
)

// UserTemplatesNote says what was not compared because the templates were the user's, or is empty.
func UserTemplatesNote(s summary.Run) (sentences []string) {
	var names []string
	for _, sc := range s.Scenarios {
		names = append(names, sc.UserTemplates...)
	}
	if len(names) == 0 {
		return nil
	}
	slices.Sort(names)
	return []string{
		"The wording of your templates was not compared: " + strings.Join(slices.Compact(names), ", ") + ".",
		"Their emails were checked for the recipient, the key, the requested attachments, the same bytes in each attempt, " +
			"and values of another customer.",
	}
}
