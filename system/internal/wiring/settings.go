// Package wiring builds and checks what notifyd and monolithd share: the sender with its accounts, the provider's
// log, the reconciler, and the alert for a panic.
//
// Each program declares its variables in its own Config, because defaults and descriptions differ. [SettingsOf]
// takes the shared ones from there.
//
// It must not import either program or its configuration.
package wiring

import (
	"reflect"
	"strings"
	"time"

	"mailproof/system/internal/bounce"
	"mailproof/system/mail"
)

// The programs.
const (
	Notifyd   = "notifyd"
	Monolithd = "monolithd"
)

// Settings are the variables that mean the same in both programs. Each exported field has the name and the type of
// a field in both Config structs, which describe it.
type Settings struct {
	program string

	Instance         string
	DatabaseURL      string
	StatementTimeout time.Duration
	AMQPURLs         []string

	Transport                           string
	MailFrom, Templates                 string
	ProviderRate                        float64
	SendDeadline, DotTimeout, Lease     time.Duration
	ResendURL, ResendAPIKey, ResendList string

	SMTPAddr, SMTPUser, SMTPPassword, SMTPTLS string
	mail.SMTPSettings
	bounce.Settings

	BackupSMTPAddr, BackupSMTPUser    string
	BackupSMTPPassword, BackupSMTPTLS string
	BackupSMTPRate                    float64
	BackupProbeRecipient              string
	BackupAfter                       time.Duration

	ProviderLogURL                    string
	KeyLifetime, ReconcilerInterval   time.Duration
	ServerSession, ProviderProcessing time.Duration

	HTTPToken, SendTokens, SupportToken string
}

// SettingsOf copies the shared fields of a program's Config by their names, so that neither program can forget one.
// A Config cannot embed [Settings], because its users name these fields in struct literals.
func SettingsOf(program string, config any) Settings {
	s := Settings{program: program}
	from := reflect.ValueOf(config)
	for field, value := range reflect.ValueOf(&s).Elem().Fields() {
		if field.IsExported() {
			value.Set(from.FieldByName(field.Name))
		}
	}
	return s
}

// OverResend reports whether emails go to Resend's HTTP API, and not over SMTP.
func (s Settings) OverResend() bool { return s.Transport == "resend" }

// prefix starts the name of each variable.
func (s Settings) prefix() string { return strings.ToUpper(s.program) + "_" }

// processName is how the provider and the other processes know this one.
func (s Settings) processName() string { return s.program + "-" + s.Instance }
