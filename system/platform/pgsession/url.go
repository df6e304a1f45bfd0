package pgsession

import (
	"errors"
	"io/fs"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"mailproof/system/platform/secreturl"
)

// ErrUnreadable replaces the error of pgx for a connection string, which may quote the password.
var ErrUnreadable = errors.New("the database URL, or a file that it names, cannot be read")

var errURL = errors.New("must be postgres://USER:PASSWORD@HOST:PORT/DATABASE with valid parameters; percent-encode special characters in the password")

var (
	hostOrFolder  = regexp.MustCompile(`^([\w.:%-]*|/.*)$`)
	parameterName = regexp.MustCompile(`^[\w.]+$`)
	// passwordKeyword is in another value if a separator is wrong, or if a value is empty: "user= password=…".
	passwordKeyword = regexp.MustCompile(`(?i)(password|pwd)\s*=`)
)

// CheckURL returns an error, which quotes nothing, for a connection string that cannot be read, or whose password
// pgx would take for something that errors name. It accepts keywords too, as in "host=db password=50%".
func CheckURL(text string) error {
	if strings.HasPrefix(text, "postgres://") || strings.HasPrefix(text, "postgresql://") {
		if err := secreturl.Check(text); err != nil {
			return err
		}
	}
	config, err := pgconn.ParseConfig(text)
	if _, isFileError := errors.AsType[*fs.PathError](err); isFileError {
		return nil // the machine that checks a configuration may lack its certificates
	}
	if err != nil || misplacesPassword(config) {
		return errURL
	}
	return nil
}

func misplacesPassword(config *pgconn.Config) bool {
	hosts := []string{config.Host}
	for _, fallback := range config.Fallbacks {
		hosts = append(hosts, fallback.Host)
	}
	isNoHost := func(host string) bool { return !hostOrFolder.MatchString(host) }
	isInUser := config.Password == "" && strings.Contains(config.User, ":") // the colon was percent-encoded too
	if isInUser || slices.ContainsFunc(hosts, isNoHost) || strings.Contains(config.Database, "://") {
		return true
	}
	values := append(hosts, config.User, config.Database)
	for name, value := range config.RuntimeParams {
		if !parameterName.MatchString(name) {
			return true
		}
		values = append(values, value)
	}
	return slices.ContainsFunc(values, passwordKeyword.MatchString)
}
