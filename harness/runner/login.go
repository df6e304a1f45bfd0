package runner

import (
	"crypto/rand"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"mailproof/fakes/smtp"
	"mailproof/harness/faults"
	"mailproof/harness/targets"
)

// requireLogin lets the mail server offer STARTTLS and know one user, and gives the system that account.
func requireLogin(server *smtp.Options, system *targets.PipelineConfig) (err error) {
	const user = "tickets"
	password := rand.Text()
	if server.TLS, _, err = smtp.SelfSigned(); err != nil {
		return err
	}
	server.Users = map[string]string{user: password}
	trusted, err := filepath.Abs(filepath.Join(system.LogDir, "mail-server.pem"))
	if err != nil {
		return err
	}
	system.Env["SSL_CERT_FILE"] = trusted
	for _, service := range []string{"NOTIFYD_", "MONOLITHD_"} {
		system.Env[service+"SMTP_TLS"], system.Env[service+"SMTP_USER"], system.Env[service+"SMTP_PASSWORD"] = "starttls", user, password
	}
	return os.WriteFile(trusted, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.TLS.Certificates[0].Certificate[0]}), 0o644)
}

// tokenWays are the values of [Schedule.OAuth].
var tokenWays = []string{"client", "refresh", "file"}

// TokenWays returns the values of [Schedule.OAuth].
func TokenWays() []string { return slices.Clone(tokenWays) }

// requireToken lets the system log in by XOAUTH2, in place of a password.
func (c *variantInfra) requireToken(server *smtp.Options, system *targets.PipelineConfig) error {
	if c.spec.System.OAuth == "" {
		return nil
	}
	file, err := filepath.Abs(filepath.Join(system.LogDir, "token"))
	if err != nil {
		return err
	}
	tokens, err := faults.StartTokens(file)
	if err != nil {
		return err
	}
	c.tokens, server.Token = tokens, tokens.Valid
	settings := map[string]map[string]string{
		"client":  {"TOKEN_URL": tokens.URL, "CLIENT_ID": "shop", "CLIENT_SECRET": tokens.Secret, "SCOPE": "smtp"},
		"refresh": {"TOKEN_URL": tokens.URL, "CLIENT_ID": "shop", "REFRESH_TOKEN": tokens.Secret},
		"file":    {"TOKEN_FILE": file},
	}[c.spec.System.OAuth]
	for _, service := range []string{"NOTIFYD_", "MONOLITHD_"} {
		system.Env[service+"SMTP_USER"] = "tickets"
		delete(system.Env, service+"SMTP_PASSWORD")
		for name, value := range settings {
			system.Env[service+"SMTP_OAUTH_"+name] = value
		}
	}
	return nil
}

func (s Schedule) loginProblem() error {
	switch {
	case s.OAuth != "" && (s.HTTP() || !slices.Contains(tokenWays, s.OAuth)):
		return fmt.Errorf("oauth is %q, and must be one of %s, with an SMTP server", s.OAuth, strings.Join(tokenWays, ", "))
	case s.OAuth == "" && s.Faults.Needs(faults.NeedsOAuth):
		return errors.New(`a fault of the token needs "oauth"`)
	case !s.Login && s.OAuth == "" && s.Faults.Needs(faults.NeedsLogin):
		return errors.New(`a fault of the login needs "login": true`)
	}
	return nil
}
