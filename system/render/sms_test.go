package render_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/provider"
	"mailproof/system/render"
)

const phone = "+4915112345678"

func asSMS(in render.Rendering) render.Rendering {
	in.Channel, in.To = contract.SMS, phone
	return in
}

func TestAnSMSIsItsTextUnderEachTransport(t *testing.T) {
	t.Parallel()
	r := files{"reset.en.sms": "\ufeffCode {{.code}}\r\n", "reset.de.SMS": "Ihr Code {{.code}}", "reset.en.txt": textFile("s", "{{.link}}")}.renderer(t)
	in := asSMS(reset(`{"code":"<0\u200b07>","link":"only in the email"}`))
	require.NoError(t, r.Templates().CheckRequest(in))
	for locale, want := range map[string]string{"": "Code <007>", "de-AT": "Ihr Code <007>", "fr": "Code <007>"} {
		in.Locale = locale
		for _, render := range []func(render.Rendering) (provider.Message, error){r.Render, r.RenderResend} {
			m, err := render(in)
			require.NoError(t, err)
			require.Equal(t, want, string(m.Bytes))
		}
	}
}

func TestABookingThatIsAcceptedFitsItsSMS(t *testing.T) {
	t.Parallel()
	r := files{"ticket-confirmed.en.txt": textFile("own", "email")}.renderer(t)
	in := asSMS(rendering())
	in.BookingID = strings.Repeat("b", 100)
	in.Data = contract.EventData{Phone: in.To, Event: strings.Repeat("e", 200), Seats: slices.Repeat([]string{"Block 17"}, 100)}
	require.Nil(t, in.Data.CheckTicket())
	for _, in.Locale = range []string{"en", "vi"} {
		m, err := r.Render(in)
		require.NoError(t, err)
		require.Contains(t, string(m.Bytes), in.Data.Event)
		require.Equal(t, 100, strings.Count(string(m.Bytes), "Block 17"))
	}
	in.Data.Name = "Ann"
	require.ErrorContains(t, in.Data.CheckTicket(), "seats do not fit into an SMS")
}

func TestTheLargestBookingStillGetsItsSMS(t *testing.T) {
	t.Parallel()
	r := files{"ticket-confirmed.en.txt": textFile("own", "email")}.renderer(t)
	in, long := asSMS(rendering()), strings.Repeat("😀", 300)
	in.BookingID, in.Data = strings.Repeat("b", 256), contract.EventData{Event: long, Amount: "90.00", Currency: long, Seats: slices.Repeat([]string{"Block A 17"}, 100)}
	for _, in.Locale = range []string{"en", "vi"} {
		m, err := r.Render(in)
		require.NoError(t, err)
		require.Contains(t, string(m.Bytes), "Block A 17, ...")
	}
}

func TestRequestsThatCannotBeRenderedAreNamed(t *testing.T) {
	t.Parallel()
	r := files{"reset.en.sms": "{{.code}}", "reset.en.txt": textFile("s", "{{.code}}"), "long.en.txt": textFile("s", "b")}.renderer(t)
	pdf := []contract.Attachment{{Filename: "a.pdf", Content: []byte("%PDF")}}
	require.NoError(t, r.Templates().CheckRequest(asSMS(reset(contract.Fields(`{"code":"`+strings.Repeat("ж", 1600)+`"}`)))))
	for want, change := range map[string]func(*render.Rendering){
		"to: malformed phone number":  func(in *render.Rendering) { in.To = "+49 151 12345678" },
		"the country code first":      func(in *render.Rendering) { in.To = phone + "\n" },
		"to: malformed email address": func(in *render.Rendering) { in.Channel = contract.Email },
		`no template "long" for SMS`:  func(in *render.Rendering) { in.Template = "long" },
		"is for bookings":             func(in *render.Rendering) { in.Template = contract.TemplateTicketConfirmed },
		"only a campaign":             func(in *render.Rendering) { *in = reset(""); in.Template = contract.TemplateOffer },
		`"code" is missing`:           func(in *render.Rendering) { in.Fields = "" },
		`no field "cod"`:              func(in *render.Rendering) { in.Fields = `{"code":1,"cod":1}` },
		"the SMS is empty":            func(in *render.Rendering) { in.Fields = `{"code":" "}` },
		"1602 characters, the limit": func(in *render.Rendering) {
			in.Fields = contract.Fields(`{"code":"` + strings.Repeat("😀", 801) + `"}`)
		},
		"attachments: an SMS cannot":     func(in *render.Rendering) { in.Attachments = pdf },
		"attachments[1]: content is":     attaching(pdf[0], contract.Attachment{Filename: "b"}),
		"attachments[0]: filename is":    attaching(contract.Attachment{Filename: "\r\n", Content: []byte("x")}),
		"filename has 256 bytes":         attaching(contract.Attachment{Filename: strings.Repeat("é", 128), Content: []byte("x")}),
		`content_type "pdf" is no media`: attaching(contract.Attachment{Filename: "a", ContentType: "pdf", Content: []byte("x")}),
		`content_type "a/b\r\nX: y"`:     attaching(contract.Attachment{Filename: "a", ContentType: "a/b\r\nX: y", Content: []byte("x")}),
	} {
		in := asSMS(reset(`{"code":1}`))
		change(&in)
		require.ErrorContains(t, r.Templates().CheckRequest(in), want)
	}
}

func attaching(all ...contract.Attachment) func(*render.Rendering) {
	return func(in *render.Rendering) { *in = reset(`{"code":1}`); in.Attachments = all }
}

func TestMistakesInAnSMSFileStopTheStart(t *testing.T) {
	t.Parallel()
	for want, f := range map[string]files{
		"a.en.sms:1: shows nothing":       {"a.en.sms": textFile("s", "b")},
		"such as reset.en.sms":            {"a.sms": "text"},
		"a ticket has no field Seat; it ": {"ticket-confirmed.en.sms": "{{.Seat}}"},
	} {
		_, err := render.LoadTemplates(f.write(t))
		require.ErrorContains(t, err, want)
	}
}

func TestSegmentsOfAnSMS(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]int{
		strings.Repeat("a", 160): 1, strings.Repeat("a", 306): 2, strings.Repeat("a", 307): 3, strings.Repeat("€", 81): 2,
		strings.Repeat("ж", 70): 1, strings.Repeat("a", 70) + "’": 2, strings.Repeat("😀", 67): 3,
	} {
		n, _ := render.Segments(text)
		require.Equal(t, want, n, text)
	}
}
