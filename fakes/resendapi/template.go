package resendapi

import "encoding/json"

// template names a template that is stored at Resend. The fake does not know its text.
type template struct {
	ID        string    `json:"id"`
	Variables variables `json:"variables,omitempty"`
}

// variables are the data of a template. Strings are decoded, because clients escape the characters of a link in
// different ways. Other values stay JSON, so a number keeps its digits and a nested list costs only its bytes.
type variables map[string]any

func (v *variables) UnmarshalJSON(b []byte) error {
	if string(b) == "[]" { // how PHP writes an empty object
		return nil
	}
	var values map[string]json.RawMessage
	if err := decodeShort(b, &values); err != nil {
		return err
	}
	*v = make(variables, len(values))
	for name, value := range values {
		var text string
		if value[0] == '"' && json.Unmarshal(value, &text) == nil {
			(*v)[name] = text
		} else {
			(*v)[name] = value
		}
	}
	return nil
}

// templateID is empty for an email without a template.
func (m *mail) templateID() string {
	if m.Template == nil {
		return ""
	}
	return m.Template.ID
}

func checkTemplate(m *mail) *APIError {
	switch {
	case m.Template == nil:
		return nil
	case m.Template.ID == "":
		return must(422, "missing_required_field").saying("Missing `template.id` field.")
	case m.HTML != "" || m.Text != "":
		return must(422, "validation_error").saying("`template` cannot be used together with `html` or `text`.")
	}
	return nil
}
