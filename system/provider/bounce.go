package provider

import "slices"

// IsHardBounce reports whether an SMTP server refused an email because its recipient's address does
// not exist or is closed. In doubt it says no: the address then gets the next campaign, and fails again.
func (e *PermanentError) IsHardBounce(recipient string) bool {
	return slices.Contains(fromRcpt.list, e.Stage) && e.reply().Cause(recipient).IsBadAddress()
}
