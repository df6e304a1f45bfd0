package wire

import (
	"os"
	"regexp"
	"slices"
	"strings"
)

// taskFields find the name of a job in its payload. The first that matches counts.
var taskFields = []*regexp.Regexp{
	// Active Job inside Sidekiq or Resque, Laravel, Dramatiq
	regexp.MustCompile(`"(?:wrapped|job_class|displayName|actor_name)": ?"([\w.:\\/-]{1,200})"`),
	// Celery, Sidekiq, Resque
	regexp.MustCompile(`"(?:task|class)": ?"([\w.:\\/-]{1,200})"`),
	// Celery's header in AMQP
	regexp.MustCompile(`(?s)\x04taskS\x00\x00\x00[\x01-\x7f]([\w.:/-]{1,127})`),
	// RQ's description, which is the call
	regexp.MustCompile(`^(\w+(?:\.\w+)+)\(`),
}

// taskIn returns the name of the job in a payload, without its package; "" if there is none.
func taskIn(payload []byte) string {
	for _, field := range taskFields {
		if m := field.FindSubmatch(payload); m != nil {
			name := string(m[1])
			return short(withoutIDs(name[strings.LastIndexAny(name, `.\`)+1:]))
		}
	}
	return ""
}

var (
	hostname, _ = os.Hostname() // without one, none is hidden
	// wholeID matches ids that have separators in them: addresses, UUIDs, and RabbitMQ's own names.
	wholeID = regexp.MustCompile(`[\w.+-]+@[\w.-]+|(?i:[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12})|amq\.(gen|rabbitmq\.reply-to).*`)
	word    = regexp.MustCompile(`[\pL\pN]+`)
	hexWord = regexp.MustCompile(`^(?i:[a-f]{8,})$`)
	// numbered matches a word with a counter, such as shard2.
	numbered = regexp.MustCompile(`^([A-Za-z]?[a-z]+[g-z][a-z]*)\d+$`)
	// unprintable includes the separator of a step's number.
	unprintable = regexp.MustCompile(`[^\pL\pN\pP\pS]+|[#\x{FFFD}]`)
	gaps        = regexp.MustCompile(`\*([^\pL\pN{}()]*\*)+`)
)

// withoutIDs replaces by * what may differ between orders, runs or machines in the name of a key or a queue.
func withoutIDs(name string) string {
	name = wholeID.ReplaceAllString(name[:min(len(name), 4*maxName)], "*")
	if hostname != "" && strings.Contains(name, hostname) {
		parts := strings.Split(name, ":")
		if i := slices.Index(parts, hostname); i >= 0 {
			parts[i] = "*"
		}
		name = strings.Join(parts, ":")
	}
	name = MapWords(unprintable.ReplaceAllString(name, "*"), func(w string) string {
		if m := numbered.FindStringSubmatch(w); m != nil {
			return m[1] + "*"
		}
		if strings.ContainsAny(w, "0123456789") || hexWord.MatchString(w) {
			return "*"
		}
		return w
	})
	return strings.ToValidUTF8(short(name), "")
}

// MapWords replaces each word of a [Step.Target], and joins the * that are then next to each other.
func MapWords(target string, replace func(word string) string) string {
	return gaps.ReplaceAllString(word.ReplaceAllStringFunc(target, replace), "*")
}
