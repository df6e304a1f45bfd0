package render

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"mailproof/system/contract"
	"mailproof/system/platform/plaintext"
)

// CheckCommon returns an error for the first placeholder in the values that a campaign's author gives to all
// recipients. No value is filled in, so the whole list would read it. A recipient's own values are not its concern.
func (t *Templates) CheckCommon(d contract.CampaignData) error {
	fields, err := decodeFields(d.Fields)
	if err != nil {
		return err
	}
	texts := [][2]string{{"headline", d.Headline}, {"text", d.Text}, {"link", d.Link}, {"name", d.Name}}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		mapValue(fields[name], func(text string) any {
			texts = append(texts, [2]string{fmt.Sprintf("field %.100q", name), text})
			return text
		})
	}
	for _, text := range texts {
		if placeholder := t.firstPlaceholder(text[1]); placeholder != "" {
			return fmt.Errorf("the %s has %s, which looks like a placeholder, and would not be filled in. "+
				"For a text that differs by recipient, use a template of your own, or a column of the list. "+
				"To send it as it is, put it in such a column, or add it as a line to the file %s beside the templates",
				text[0], shown(placeholder), declaredFile)
		}
	}
	return nil
}

// firstPlaceholder returns "" for a text without a leftover.
func (t *Templates) firstPlaceholder(text string) string {
	text = plaintext.Visible(text)
	if t != nil {
		text = withoutDeclared(text, t.declared)
	}
	for line := range strings.SplitSeq(text, "\n") {
		if found := leftoversInLine(line); len(found) > 0 {
			return found[0].placeholder
		}
	}
	return ""
}
