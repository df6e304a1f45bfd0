package smtp

import "mailproof/fakes/internal/shared"

func (o *Options) passwordMatches(configured, given string) bool {
	if all := shared.Of(o.Shared); all != nil {
		return all.PasswordMatches(configured, given)
	}
	return configured == given
}

// loginServer is the server's side of AUTH LOGIN.
type loginServer struct {
	check func(user, pass string) error
	user  *string
	asked bool
}

func (l *loginServer) Next(response []byte) ([]byte, bool, error) {
	if response == nil && !l.asked {
		l.asked = true
		return []byte("Username:"), false, nil
	}
	if l.user == nil {
		user := string(response)
		l.user = &user
		return []byte("Password:"), false, nil
	}
	return nil, true, l.check(*l.user, string(response))
}
