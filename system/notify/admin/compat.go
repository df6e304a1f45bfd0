package admin

// Deprecated: the key in the answer of /readyz is "marketing publisher".
const oldMarketingPublisher = "bulk publisher"

// withOldNames adds the keys that an earlier release had in the answer of /readyz.
func withOldNames(parts map[string]string) map[string]string {
	if state, ok := parts["marketing publisher"]; ok {
		parts[oldMarketingPublisher] = state
	}
	return parts
}
