package config

import (
	"slices"
	"strings"
)

// UnsubscribeKeys are the keys of NOTIFYD_UNSUBSCRIBE_KEY. The first one signs.
func (c Config) UnsubscribeKeys() []string {
	if c.UnsubscribeKey == "" {
		return nil
	}
	keys := strings.Split(c.UnsubscribeKey, ",")
	for i, key := range keys {
		keys[i] = strings.TrimSpace(key)
	}
	return keys
}

func (c Config) checkUnsubscribe(bad report) {
	if slices.ContainsFunc(c.UnsubscribeKeys(), func(key string) bool { return len(key) < 32 }) {
		bad("UNSUBSCRIBE_KEY", "each key must have at least 32 characters and no comma: openssl rand -hex 32 makes one")
	}
	if !slices.Contains([]string{"known", "all", "none"}, c.UnsubscribeUnsigned) {
		bad("UNSUBSCRIBE_UNSIGNED", "is %q, must be known, all or none", c.UnsubscribeUnsigned)
	}
}
