package smtp

import "strings"

const xoauth2 = "XOAUTH2"

// tokenServer is the server's side of XOAUTH2, as Google describes it: a wrong token gets a challenge that says
// why, and the refusal follows the client's empty line.
type tokenServer struct {
	valid   func(user, token string) bool
	refused bool
}

func (t *tokenServer) Next(response []byte) (challenge []byte, done bool, err error) {
	switch {
	case t.refused:
		return nil, true, usual[535].smtpError()
	case response == nil:
		return []byte{}, false, nil
	}
	user, token, _ := strings.Cut(strings.TrimSuffix(string(response), "\x01\x01"), "\x01auth=Bearer ")
	if user, ok := strings.CutPrefix(user, "user="); ok && t.valid(user, token) {
		return nil, true, nil
	}
	t.refused = true
	return []byte(`{"status":"401","schemes":"bearer"}`), false, nil
}
