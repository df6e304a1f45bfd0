package mailcmd

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"mailproof/internal/textfile"
)

// maxFileMiB holds about 100,000 entries of "unknown list --json".
const maxFileMiB = 64

// namedMail is an email that an operator has decided. Its fields are those of [unknownMail].
type namedMail struct {
	Key   string `json:"dedupe_key"`
	Token int64  `json:"token"` // 0: the operator gave only the key
}

// readMailFile reads the emails of a file, or of stdin for "-".
func readMailFile(name, encoding string, stdin io.Reader) ([]namedMail, error) {
	if name == "-" {
		return readMails(stdin, encoding)
	}
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	return readMails(f, encoding)
}

// readMails reads one key per line, or entries of "unknown list --json", in arrays or one after the other.
// It drops repetitions.
func readMails(in io.Reader, encoding string) ([]namedMail, error) {
	decoded, err := textfile.Strict(in, encoding)
	if err != nil {
		return nil, err
	}
	raw, err := io.ReadAll(io.LimitReader(decoded, maxFileMiB<<20+1))
	text := strings.TrimSpace(string(raw))
	switch {
	case err != nil:
		return nil, err
	case len(raw) > maxFileMiB<<20:
		return nil, fmt.Errorf("it is larger than %d MiB: split it", maxFileMiB)
	case strings.HasPrefix(text, "[") || strings.HasPrefix(text, "{"):
		mails, err := parseEntries(text)
		return distinct(mails), err
	}
	return distinct(parseKeys(text)), nil
}

func parseKeys(text string) (mails []namedMail) {
	for line := range strings.Lines(strings.ReplaceAll(text, "\r", "\n")) {
		key := strings.TrimSpace(line)
		if strings.HasPrefix(key, `"`) { // from jq without -r, or from a spreadsheet
			_ = json.Unmarshal([]byte(key), &key) // a broken key stays as it is, and is reported as not found
		}
		if key != "" && !strings.HasPrefix(key, "#") {
			mails = append(mails, namedMail{Key: key})
		}
	}
	return mails
}

func parseEntries(text string) (mails []namedMail, err error) {
	values := json.NewDecoder(strings.NewReader(text))
	for {
		var value json.RawMessage
		err := values.Decode(&value)
		if errors.Is(err, io.EOF) {
			return mails, nil
		}
		if err != nil {
			return nil, fmt.Errorf("it is not valid JSON: %w", err)
		}
		var entries []json.RawMessage
		if json.Unmarshal(value, &entries) != nil { // it is no array
			entries = []json.RawMessage{value}
		}
		for _, entry := range entries {
			m, ok := parseEntry(entry)
			if !ok {
				return nil, fmt.Errorf(`entry %d is neither a key nor like {"dedupe_key": "ticket:b1", "token": 1}`, len(mails)+1)
			}
			mails = append(mails, m)
		}
	}
}

func parseEntry(entry json.RawMessage) (m namedMail, ok bool) {
	if json.Unmarshal(entry, &m.Key) != nil && json.Unmarshal(entry, &m) != nil {
		return m, false
	}
	return m, m.Key != "" && !strings.ContainsRune(m.Key, 0)
}

func distinct(mails []namedMail) (out []namedMail) {
	seen := map[namedMail]bool{}
	for _, m := range mails {
		if !seen[m] {
			seen[m] = true
			out = append(out, m)
		}
	}
	return out
}
