package provider

import (
	"errors"
	"fmt"
	netmail "net/mail"
	"regexp"
	"strings"

	"mailproof/system/contract/address"
)

// ErrAddress marks an address that no email can be sent to (AC5).
var ErrAddress = errors.New("malformed email address")

// ParseAddress checks a bare address ("bob@example.org"), as it appears in an
// event or an envelope, and returns it unchanged. It accepts what RFC 5321
// 4.1.2 allows as a mailbox, but no quoted local part (nobody has one, and each
// hop reads them in its own way) and nothing that could end a line or the angle
// brackets of a command. It also refuses invisible characters, and punctuation
// that was copied with the address. The error names no address: it is logged.
func ParseAddress(addr string) (string, error) {
	if _, err := ParseAddrSpec(addr); err != nil {
		return "", err
	}
	if err := address.CheckCharacters(addr); err != nil {
		return "", fmt.Errorf("%w: %w", ErrAddress, err)
	}
	return addr, nil
}

// ParseAddrSpec checks only the syntax. That is enough for a sender, which the operator has chosen.
func ParseAddrSpec(addr string) (string, error) {
	local, domain, ok := strings.CutLast(addr, "@")
	bad := strings.IndexFunc(addr, func(r rune) bool { return r <= ' ' || r == 0x7f || strings.ContainsRune(`<>",;:\()[]`, r) })
	switch {
	case addr == "":
		return "", fmt.Errorf("%w: empty", ErrAddress)
	case strings.Contains(addr, "<") && strings.Contains(addr, ">"):
		return "", fmt.Errorf("%w: it holds '<', a character that no mailbox has: write only name@domain, without the person's name and the brackets", ErrAddress)
	case bad >= 0:
		// This leaves out address literals (bob@[192.0.2.1]) too: no customer has one.
		return "", fmt.Errorf("%w: it holds %q, a character that no mailbox has: write one address, as name@domain", ErrAddress, addr[bad])
	case !ok || local == "" || domain == "":
		return "", fmt.Errorf("%w: it is not of the form name@domain", ErrAddress)
	case len(local) > 64 || len(addr) > 254: // RFC 5321 4.5.3.1.1 and .3
		return "", fmt.Errorf("%w: too long", ErrAddress)
	}
	parsed, err := netmail.ParseAddress(addr)
	if err != nil || parsed.Address != addr || parsed.Name != "" {
		return "", fmt.Errorf("%w: it is not of the form name@domain", ErrAddress)
	}
	for _, label := range strings.Split(domain, ".") {
		if label == "" || len(label) > 63 || strings.HasPrefix(label, "-") || strings.HasSuffix(label, "-") {
			return "", fmt.Errorf("%w: its domain is none", ErrAddress)
		}
	}
	return addr, nil
}

// ErrNumber marks a phone number that no SMS can be sent to.
var ErrNumber = errors.New("malformed phone number")

var e164 = regexp.MustCompile(`^\+[1-9]\d{6,14}$`)

// ParseNumber checks a phone number in the form E.164 ("+4915112345678") and returns it unchanged.
// The error names no number: it is logged.
func ParseNumber(number string) (string, error) {
	if !e164.MatchString(number) {
		return "", fmt.Errorf("%w: write + and 7 to 15 digits, the country code first, without spaces (E.164)", ErrNumber)
	}
	return number, nil
}
