package provider

import (
	"errors"
	"fmt"
	"slices"
)

// SMTPSettings are variables that notifyd and monolithd share: the name in EHLO, and the login with a token.
type SMTPSettings struct {
	SMTPHelo              string `env:"SMTP_HELO" doc:"name in EHLO, for a relay that wants one that resolves; empty: each connection has a name of its own"`
	SMTPOAuthTokenURL     string `env:"SMTP_OAUTH_TOKEN_URL" secret:"url" doc:"OAuth 2 token endpoint; SMTP_USER then logs in with XOAUTH2 instead of a password"`
	SMTPOAuthClientID     string `env:"SMTP_OAUTH_CLIENT_ID" doc:"client id for the token endpoint"`
	SMTPOAuthClientSecret string `env:"SMTP_OAUTH_CLIENT_SECRET" secret:"all" doc:"the client's password at the token endpoint"`
	SMTPOAuthRefreshToken string `env:"SMTP_OAUTH_REFRESH_TOKEN" secret:"all" doc:"refresh token; empty means the client credentials grant"`
	SMTPOAuthScope        string `env:"SMTP_OAUTH_SCOPE" doc:"scopes of the client credentials grant, separated by spaces"`
	SMTPOAuthTokenFile    string `env:"SMTP_OAUTH_TOKEN_FILE" doc:"instead of a token endpoint: file with an access token that another program renews; read for each new connection"`
}

func (s SMTPSettings) oauth() OAuthConfig {
	return OAuthConfig{
		TokenURL: s.SMTPOAuthTokenURL, ClientID: s.SMTPOAuthClientID, ClientSecret: s.SMTPOAuthClientSecret,
		RefreshToken: s.SMTPOAuthRefreshToken, Scope: s.SMTPOAuthScope, TokenFile: s.SMTPOAuthTokenFile,
	}
}

// CheckSMTP returns the mistakes of the settings. Each begins with the name of a variable, without its prefix.
func (s SMTPSettings) CheckSMTP(user, password string) (out []error) {
	if s.SMTPHelo != "" && !ehloName.MatchString(s.SMTPHelo) {
		out = append(out, fmt.Errorf("SMTP_HELO: is %q, must be a host name", s.SMTPHelo))
	}
	switch oauth := s.oauth(); {
	case oauth == OAuthConfig{}:
		if user != "" && password == "" {
			out = append(out, errors.New("SMTP_PASSWORD: must be set when SMTP_USER is, unless OAuth is used"))
		}
	case user == "":
		out = append(out, errors.New("SMTP_USER: must be set for OAuth"))
	case password != "":
		out = append(out, errors.New("SMTP_PASSWORD: must be empty with OAuth"))
	default:
		if err := oauth.validate(); err != nil {
			out = append(out, fmt.Errorf("SMTP_OAUTH_*: %w", err))
		}
	}
	return out
}

// ApplyTo returns cfg with the settings.
func (s SMTPSettings) ApplyTo(cfg SMTPConfig) SMTPConfig {
	if s.SMTPHelo != "" {
		cfg.Names = slices.Repeat([]string{s.SMTPHelo}, len(cfg.Names))
	}
	cfg.OAuth = s.oauth()
	return cfg
}
