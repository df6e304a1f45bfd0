// Package sendtoken has the tokens that can only post, read and cancel the requests of one key prefix.
// Package httpserver refuses them on every route that is not wrapped in [Accept].
package sendtoken

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"

	"mailproof/system/contract"
)

// Caller is who sent a request. The zero value may use every key.
type Caller struct{ Name, Prefix string }

// The prefix may have colons, as keys may.
var entry = regexp.MustCompile(`^([\w.-]{1,64}):(.+):([!-9;-~]{16,})$`)

// Parse returns the callers of "NAME:PREFIX:TOKEN,…" by their tokens. full is the token with all
// rights. An error quotes nothing, because any part of a wrong entry may be the secret.
func Parse(setting, full string) (map[string]Caller, error) {
	callers := map[string]Caller{}
	for i, text := range strings.Fields(strings.ReplaceAll(setting, ",", " ")) {
		m := entry.FindStringSubmatch(text)
		if m == nil {
			return nil, fmt.Errorf("entry %d must be NAME:PREFIX:TOKEN, with a token of at least 16 characters and no colon or comma: "+
				"openssl rand -hex 32 makes one", i+1)
		}
		if err := contract.CheckRequestKey(m[2]); err != nil {
			return nil, fmt.Errorf("no key can begin with the prefix of entry %d: %w", i+1, err)
		}
		if _, taken := callers[m[3]]; taken || m[3] == full {
			return nil, fmt.Errorf("entry %d needs a token of its own", i+1)
		}
		callers[m[3]] = Caller{Name: m[1], Prefix: m[2]}
	}
	if len(callers) > 0 && full == "" {
		return nil, errNoFullToken
	}
	return callers, nil
}

// CheckReadOnly returns an error for a read-only token whose holder would have other rights too.
func CheckReadOnly(token, setting, full string) error {
	callers, _ := Parse(setting, full) // its error is that of another setting
	switch _, sends := callers[token]; {
	case token != "" && full == "":
		return errNoFullToken
	case token != "" && token == full, sends:
		return errors.New("must differ from HTTP_TOKEN and from the tokens in SEND_TOKENS")
	}
	return nil
}

var errNoFullToken = errors.New("set HTTP_TOKEN too, for the operators")

type callerKey struct{}

// Accept opens a private route to send tokens. Its handler must call [CheckKey].
func Accept(route http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		route.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), callerKey{}, new(Caller))))
	})
}

// Admit notes the caller of a request, and reports whether its route accepts send tokens.
func Admit(r *http.Request, c Caller) bool {
	place, ok := r.Context().Value(callerKey{}).(*Caller)
	if ok {
		*place = c
	}
	return ok
}

// Of returns the caller of a request.
func Of(r *http.Request) Caller {
	if c, ok := r.Context().Value(callerKey{}).(*Caller); ok {
		return *c
	}
	return Caller{}
}

// ErrForbidden is the error of [CheckKey].
var ErrForbidden = errors.New("the key is not allowed")

// CheckKey refuses a key that the caller may not use.
func CheckKey(r *http.Request, key string) error {
	if c := Of(r); !strings.HasPrefix(key, c.Prefix) {
		return fmt.Errorf("%w: the token of %s is for keys that begin with %q", ErrForbidden, c.Name, c.Prefix)
	}
	return nil
}
