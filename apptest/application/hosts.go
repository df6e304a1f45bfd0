//go:build linux

package application

import (
	"cmp"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"mailproof/fakes/providers"
)

// providersAt is where the providers' host names lead, and the name server. It is on loopback, and
// leaves these ports of 127.0.0.1 to the application.
const providersAt = "127.44.3.1"

var (
	smtpHosts = regexp.MustCompile(`^(email-smtp(-fips)?\.[a-z0-9-]+\.(amazonaws\.com|api\.aws)|smtp\.sendgrid\.net|smtp(\.eu)?\.mailgun\.org|smtp(-broadcasts)?\.postmarkapp\.com|smtp\.resend\.com)$`)
	somePort  = regexp.MustCompile(`(:|port )\d+`)
	httpsPort = regexp.MustCompile(`\b443\b`)
	hostsLine = regexp.MustCompile(`(?m)^\s*hosts:.*$`)
	// inBin is a command's path up to its folder bin.
	inBin = regexp.MustCompile(`([^\s"'=:;]+)/bin/`)
)

// hasHostNames reports whether the providers' host names lead to the fake. They do not if the
// application may need port 443 itself.
func (f File) hasHostNames() bool {
	said := f.Plain.PortInUse
	other := said == "" || somePort.MatchString(said) && !httpsPort.MatchString(said)
	return Isolated() && f.Compose == "" && other && !slices.Contains(f.SMTPPorts, 443)
}

// addressOf is what the name server knows.
func addressOf(host string) (netip.Addr, bool) {
	_, api := providers.OfHost(host)
	return netip.MustParseAddr(providersAt), api || host == "api.resend.com" || smtpHosts.MatchString(host)
}

// withoutProviders leaves their names out of a hosts file: a developer may have blocked them there.
func withoutProviders(hosts string) string {
	var kept strings.Builder
	for line := range strings.Lines(hosts) {
		line, _, _ = strings.Cut(line, "#")
		words := slices.DeleteFunc(strings.Fields(line), func(word string) bool { _, is := addressOf(strings.ToLower(word)); return is })
		if len(words) > 1 {
			kept.WriteString(strings.Join(words, " ") + "\n")
		}
	}
	return kept.String()
}

// texts are the file's commands and the values of its variables.
func (f File) texts() []string {
	texts := slices.AppendSeq([]string{f.Prepare, f.Order, f.Workload, f.Cancel, f.Flood, f.Open, f.Expect, f.Pending, f.HandedOver}, maps.Values(f.Env))
	for _, p := range f.Processes {
		texts = append(texts, p.Run)
	}
	return texts
}

// prefixes are the folders in which the file's commands may find their interpreters and libraries.
func (f File) prefixes() (all []string) {
	texts := append(f.texts(), strings.ReplaceAll(os.Getenv("PATH")+":", ":", "/:"))
	for _, found := range inBin.FindAllStringSubmatch(strings.Join(texts, " "), -1) {
		all = append(all, found[1])
	}
	for _, name := range []string{"VIRTUAL_ENV", "PYTHONPATH", "GEM_HOME", "GEM_PATH", "BUNDLE_PATH"} {
		all = slices.Concat(all, filepath.SplitList(f.Env[name]), filepath.SplitList(os.Getenv(name)))
	}
	for i, path := range all {
		if all[i] = os.Expand(path, func(name string) string { return cmp.Or(f.Env[name], os.Getenv(name)) }); !filepath.IsAbs(all[i]) {
			all[i] = filepath.Join(f.Dir, all[i])
		}
	}
	return all
}

// awsVariables keep the AWS SDKs from the caller's keys, and from looking for others.
func awsVariables() map[string]string {
	region := cmp.Or(os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"), "us-east-1")
	return map[string]string{
		"AWS_ACCESS_KEY_ID": "AKIAMAILPROOFDUMMY00", "AWS_SECRET_ACCESS_KEY": "mailproof-dummy", "AWS_EC2_METADATA_DISABLED": "true",
		"AWS_REGION": region, "AWS_DEFAULT_REGION": region,
	}
}
