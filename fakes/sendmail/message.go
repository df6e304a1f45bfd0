package sendmail

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/mail"
	"regexp"
	"slices"
	"strings"
)

// options are what the command line says. Those that do not change what is sent are ignored.
type options struct {
	mode       string // the letter of -b
	sender     string
	settings   string // -C
	inHeaders  bool   // -t: the headers name recipients
	keepDots   bool   // -i: a line with one dot does not end the email
	recipients []string
	server     string // -S; a test has its own
	maxBytes   int
}

// longOptions are those of Mailpit's sendmail that have a value.
var longOptions = map[string]string{"--smtp-addr": "-S", "--from": "-f", "--from-name": "-F"}

func parse(args []string) options {
	const withValue = "ABCFLNORSVXabefhopr"
	o := options{mode: "m", maxBytes: mostBytes}
	for i := 0; i < len(args); i++ {
		arg := args[i]
		if name, value, _ := strings.Cut(arg, "="); longOptions[name] != "" {
			arg = longOptions[name] + value
		}
		switch {
		case arg == "--":
			o.recipients = append(o.recipients, args[i+1:]...)
			return o
		case !strings.HasPrefix(arg, "-"):
			o.recipients = append(o.recipients, arg)
			continue
		case strings.HasPrefix(arg, "--"): // msmtp's
			o.inHeaders = o.inHeaders || arg == "--read-recipients"
			continue
		}
		for letters := arg[1:]; letters != ""; letters = letters[1:] {
			letter, value := letters[0], letters[1:]
			if letter != 'q' && strings.IndexByte(withValue, letter) < 0 {
				o.set(letter, "")
				continue
			}
			if value == "" && letter != 'q' && i+1 < len(args) {
				i++
				value = args[i]
			}
			o.set(letter, value)
			break
		}
	}
	return o
}

func (o *options) set(letter byte, value string) {
	switch letter {
	case 't':
		o.inHeaders = true
	case 'i':
		o.keepDots = true
	case 'o':
		o.keepDots = o.keepDots || value == "i"
	case 'f', 'r':
		o.sender = value
	case 'b':
		o.mode = value
	case 'q':
		o.mode = "q"
	case 'S':
		o.server = value
	case 'C':
		o.settings = value
	}
}

type message struct {
	sender     string
	recipients []string
	text       []byte
}

// mostBytes of an email; the fake takes no more either.
const mostBytes = 32 << 20

var (
	loneDot  = regexp.MustCompile(`(?m)^\.\r?$`)
	mboxLine = regexp.MustCompile(`\AFrom [^\n]*\n`)
	// field is a header with the lines that continue it.
	field = regexp.MustCompile(`\A([!-9;-~]+)[ \t]*:([^\n]*(?:\n[ \t][^\n]*)*)\n?`)
)

// read reads an email, and takes its Bcc header out.
func read(in io.Reader, o options) (message, error) {
	text, err := io.ReadAll(io.LimitReader(in, int64(o.maxBytes)+1))
	if err != nil || len(text) > o.maxBytes {
		return message{}, failure{exitData, cmp.Or(err, fmt.Errorf("the email is larger than %d MiB", o.maxBytes>>20))}
	}
	if end := loneDot.FindIndex(text); end != nil && !o.keepDots {
		text = text[:end[0]]
	}
	text = text[len(mboxLine.Find(text)):]
	var m message
	senders, lists := addresses(o.sender), slices.Clone(o.recipients)
	for f := field.FindSubmatch(text); f != nil; f = field.FindSubmatch(text) {
		text = text[len(f[0]):]
		name, value := strings.ToLower(string(f[1])), string(f[2])
		if name == "from" {
			senders = append(senders, addresses(value)...)
		}
		if o.inHeaders && (name == "to" || name == "cc" || name == "bcc") {
			lists = append(lists, value)
		}
		if name != "bcc" {
			m.text = append(m.text, f[0]...)
		}
	}
	if !bytes.HasPrefix(text, []byte("\n")) && !bytes.HasPrefix(text, []byte("\r\n")) {
		m.text = append(m.text, '\n')
	}
	m.text, m.sender = append(m.text, text...), append(senders, "sendmail@localhost")[0]
	for _, list := range lists {
		for _, to := range addresses(list) {
			if !slices.Contains(m.recipients, to) {
				m.recipients = append(m.recipients, to)
			}
		}
	}
	if len(m.recipients) == 0 {
		return m, failure{exitUsage, errors.New("no recipient: name one, or use -t and a To header")}
	}
	return m, nil
}

var (
	// Names are thrown away, so their character set does not matter.
	addressParser = mail.AddressParser{WordDecoder: &mime.WordDecoder{CharsetReader: func(_ string, r io.Reader) (io.Reader, error) { return r, nil }}}
	looseAddress  = regexp.MustCompile(`[^\s<>,;:"()]+@[^\s<>,;:"()]+`)
	localName     = regexp.MustCompile(`^<?([\w.+-]+)>?$`)
)

// addresses reads a list of addresses, also one that breaks RFC 5322, as real sendmails do.
func addresses(list string) (all []string) {
	list = strings.Join(strings.Fields(list), " ")
	if parsed, err := addressParser.ParseList(list); err == nil {
		for _, a := range parsed {
			all = append(all, strings.Trim((&mail.Address{Address: a.Address}).String(), "<>")) // quotes what needs it
		}
		return all
	}
	if all = looseAddress.FindAllString(list, -1); all != nil {
		return all
	}
	for part := range strings.SplitSeq(list, ",") {
		if name := localName.FindStringSubmatch(strings.TrimSpace(part)); name != nil {
			all = append(all, name[1]+"@localhost")
		}
	}
	return all
}
