package smtp

import (
	"cmp"
	"strconv"
	"strings"

	gosmtp "github.com/emersion/go-smtp"

	"mailproof/fakes/script"
)

// reply is one answer of one line.
type reply struct {
	code     int
	enhanced string // "4.7.1", "" for none
	text     string
}

func (r reply) line() string { return strconv.Itoa(r.code) + " " + r.message() }

func (r reply) message() string {
	if r.enhanced == "" {
		return r.text
	}
	return r.enhanced + " " + r.text
}

// smtpError makes go-smtp write the answer as it is: the enhanced code is part
// of the text.
func (r reply) smtpError() *gosmtp.SMTPError {
	return &gosmtp.SMTPError{Code: r.code, Message: r.message(), EnhancedCode: gosmtp.NoEnhancedCode}
}

// usual texts and enhanced codes (RFC 5321 4.2.3, RFC 3463) for the codes that
// a script may ask for.
var usual = map[int]reply{
	250: {250, "2.0.0", "Ok"},
	421: {421, "4.3.2", "Service not available, closing transmission channel"},
	432: {432, "4.3.2", "Concurrent connections limit exceeded"},
	450: {450, "4.2.1", "Mailbox unavailable, try later"},
	451: {451, "4.3.0", "Local error in processing"},
	452: {452, "4.5.3", "Too many recipients"},
	454: {454, "4.7.0", "Temporary authentication failure"},
	455: {455, "4.5.4", "Unable to accommodate parameters"},
	500: {500, "5.5.2", "Syntax error"},
	502: {502, "5.5.1", "Command not implemented"},
	503: {503, "5.5.1", "Bad sequence of commands"},
	504: {504, "5.5.4", "Parameter not implemented"},
	521: {521, "5.3.2", "Server does not accept mail"},
	530: {530, "5.7.0", "Authentication required"},
	535: {535, "5.7.8", "Authentication credentials invalid"},
	550: {550, "5.1.1", "No such user"},
	552: {552, "5.2.2", "Mailbox full"},
	553: {553, "5.1.3", "Mailbox name not allowed"},
	554: {554, "5.6.0", "Transaction failed"},
	555: {555, "5.5.4", "Parameters not recognized"},
}

// scripted is the answer that an action asks for.
func scripted(a script.Action) reply {
	if a.Kind == CloseIdle || a.Kind == RefuseSession {
		a = withLastingDefaults(a)
	}
	code := a.Code
	switch {
	case code != 0:
	case a.Kind == script.Greylist:
		code, a.Enhanced, a.Text = 451, cmp.Or(a.Enhanced, "4.7.1"), cmp.Or(a.Text, "Greylisted, try again later")
	case a.Kind == script.Quota:
		code, a.Enhanced, a.Text = 550, cmp.Or(a.Enhanced, "5.4.5"), cmp.Or(a.Text, "Daily sending quota exceeded")
	case a.Kind == script.Parallel:
		code = 432
	default: // a Rate
		code, a.Enhanced, a.Text = 421, cmp.Or(a.Enhanced, "4.7.0"), cmp.Or(a.Text, "Rate limit exceeded, try again later")
	}
	r, ok := usual[code]
	if !ok {
		r = reply{code, strconv.Itoa(code/100) + ".0.0", "Scripted response"}
	}
	r.enhanced, r.text = cmp.Or(a.Enhanced, r.enhanced), oneLine(cmp.Or(a.Text, r.text))
	if r.enhanced == script.NoEnhancedCode {
		r.enhanced = ""
	}
	return r
}

// oneLine keeps a scripted text from becoming a second answer.
func oneLine(s string) string {
	return strings.Map(func(r rune) rune {
		if r == '\r' || r == '\n' {
			return ' '
		}
		return r
	}, s)
}
