package campaign

import (
	"errors"
	"fmt"
	"mime"
	"strings"

	"mailproof/system/contract/address"
	"mailproof/system/provider"
)

func trim(s string) string { return strings.TrimFunc(s, address.IsInvisible) }

// recipient reads "address", "mailto:address" or "Name <address>". The error names no address.
func recipient(written string) (address, name string, err error) {
	address = trim(written)
	if open := strings.LastIndexByte(address, '<'); open >= 0 && strings.HasSuffix(address, ">") {
		name, address = trim(address[:open]), trim(address[open+1:len(address)-1])
	}
	if scheme, rest, ok := strings.Cut(address, ":"); ok && strings.EqualFold(scheme, "mailto") {
		address = rest
	}
	if name, err = displayName(name, address); err != nil {
		return "", "", err
	}
	if _, err := provider.ParseAddress(address); err != nil {
		if strings.Count(address, "@") > 1 {
			err = fmt.Errorf("%w: %w", err, errSeveral)
		}
		return "", "", err
	}
	return address, name, nil
}

var errSeveral = errors.New("write one address per line")

func displayName(name, address string) (string, error) {
	if len(name) > 1 && name[0] == name[len(name)-1] && (name[0] == '"' || name[0] == '\'') {
		name = strings.NewReplacer(`\"`, `"`, `\\`, `\`).Replace(name[1 : len(name)-1])
	}
	switch {
	case name == "", strings.EqualFold(name, address):
		return "", nil
	case strings.ContainsAny(name, "@<>\r\n"):
		return "", fmt.Errorf("%w: %w", provider.ErrAddress, errSeveral)
	}
	name, err := new(mime.WordDecoder).DecodeHeader(name)
	if err != nil {
		return "", errors.New("the name before the address is in an unknown encoding")
	}
	return name, nil
}
