package targets

import (
	"strings"

	"mailproof/harness/evidence"
)

// As email_model.go, for SMS and for the messages of the folder templates.

func smsOf(template, text string, values ...string) *evidence.Email {
	return &evidence.Email{Headers: map[string]string{"From": smsSender}, Text: text, Template: evidence.SMSTemplate(template), Values: values}
}

func ticketSMS(booking, fallback string) *evidence.Email {
	e := enteredFor(booking)
	w := wordingOf(localeShown(e.locale, fallback))
	lines := []string{"Your booking " + booking + " is confirmed."}
	if w.language == "vi" {
		lines[0] = "Đơn đặt vé " + booking + " đã được xác nhận."
	}
	for _, line := range w.details(e) {
		lines = append(lines, line[0]+": "+line[1])
	}
	return smsOf(ticketTemplate, strings.Join(lines, "\n"), e.values(booking)...)
}
