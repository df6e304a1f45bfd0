package campaign

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"mailproof/system/contract"
)

// unusedFlags are the common values that each line so far has replaced with one of its own. Then the list probably has
// a column that means something else, such as a CRM's Link.
type unusedFlags struct {
	values map[string]string // by the name of the flag
	fields map[string]any    // of --fields
}

func newUnusedFlags(common contract.CampaignData) unusedFlags {
	u := unusedFlags{values: flagValues(common)}
	maps.DeleteFunc(u.values, func(_, value string) bool { return value == "" })
	u.fields, _ = common.Fields.Decode() // [Request.validate] has checked them
	return u
}

func flagValues(d contract.CampaignData) map[string]string {
	return map[string]string{"headline": d.Headline, "text": d.Text, "name": d.Name, "link": trim(d.Link), "locale": trim(d.Locale)}
}

// add takes the data of an email, with the common values filled in.
func (u unusedFlags) add(d contract.CampaignData) {
	if len(u.values) > 0 {
		shown := flagValues(d)
		maps.DeleteFunc(u.values, func(name, value string) bool { return shown[name] == value })
	}
	if len(u.fields) > 0 {
		shown, _ := d.Fields.Decode() // the line is valid
		maps.DeleteFunc(u.fields, func(name string, value any) bool { return fmt.Sprint(shown[name]) == fmt.Sprint(value) })
	}
}

// refuse is called after the last email.
func (u unusedFlags) refuse() error {
	var flags []string
	for _, name := range slices.Sorted(maps.Keys(u.values)) {
		flags = append(flags, "--"+name)
	}
	for _, name := range slices.Sorted(maps.Keys(u.fields)) {
		flags = append(flags, fmt.Sprintf("%.60q of --fields", name))
	}
	if len(flags) == 0 {
		return nil
	}
	return fmt.Errorf("%w: no email would show %s, because every row has a value of its own: leave out the flag, or name the column with %s",
		ErrInvalid, strings.Join(flags, " or "), ignoreFlag)
}
