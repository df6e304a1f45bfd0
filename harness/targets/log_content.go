package targets

import (
	"encoding/base64"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"

	"mailproof/harness/evidence"
)

// contentPhrases occur in the run's emails and SMS, and in nothing that a service has a reason to log. They are short,
// and most are ASCII, so that escaping and quoted-printable leave them whole. None has the booking's id, which is part
// of a customer's name, and is rightly logged.
func contentPhrases() []string {
	return []string{
		"Zoë Nguy", "Neil, Jr.", "Final of ", // what customers enter
		"Your ticket is", "Please show this", // a ticket
		"Half price tonight", "Two seats for", "You get this mail", // a campaign
		"your code is", // a requested message
	}
}

// contentMarkers adds each phrase in base64, which is how a JSON logger writes bytes. Base64 encodes groups of three
// bytes, so a phrase has three forms, depending on where it begins.
var contentMarkers = sync.OnceValue(func() []string {
	markers := contentPhrases()
	for _, phrase := range contentPhrases() {
		for skip := range 3 {
			groups := []byte(phrase[skip:])
			markers = append(markers, base64.StdEncoding.EncodeToString(groups[:len(groups)/3*3]))
		}
	}
	return markers
})

// contentIn returns an excerpt of a log line that holds a part of a message, or "".
func contentIn(line string) string {
	const excerpt = 120 // bytes
	markers := contentMarkers()
	i := slices.IndexFunc(markers, func(marker string) bool { return strings.Contains(line, marker) })
	if i < 0 {
		return ""
	}
	at := strings.Index(line, markers[i])
	if at > excerpt {
		line = line[:excerpt] + " … " + line[at:]
	}
	return strings.ToValidUTF8(line[:min(len(line), 2*excerpt)], "")
}

// addressPattern finds phone numbers and email addresses in a log line, whatever stands around them.
var addressPattern = regexp.MustCompile(`\+\d{7,15}\b|[^\s<>()\[\]",;:=@\\]+@[^\s<>()\[\]",;:@\\]+`)

// maxQuoted lines of a log are kept of each kind.
const maxQuoted = 5

// readLogs looks for panics, for the addresses of the run's recipients, and for the content of their
// messages in the log of each process.
func readLogs(programs []*program, rows []evidence.MailState) ([]evidence.Log, error) {
	recipients := map[string]bool{}
	for _, r := range rows {
		recipients[strings.ToLower(r.Recipient)] = true
	}
	var logs []evidence.Log
	for _, prog := range programs {
		body, err := os.ReadFile(prog.Log())
		if err != nil {
			return logs, fmt.Errorf("log of %s: %w", prog.name, err)
		}
		log := evidence.Log{Process: prog.name}
		log.Panics, log.PanicEntries = panicsIn(string(body))
		for line := range strings.Lines(string(body)) {
			log.Lines++
			if excerpt := contentIn(line); excerpt != "" && len(log.Content) < maxQuoted {
				log.Content = append(log.Content, excerpt)
			}
			named := slices.ContainsFunc(addressPattern.FindAllString(line, -1), func(a string) bool { return recipients[strings.ToLower(a)] })
			if named && len(log.Addresses) < maxQuoted {
				log.Addresses = append(log.Addresses, line)
			}
		}
		logs = append(logs, log)
	}
	return logs, nil
}
