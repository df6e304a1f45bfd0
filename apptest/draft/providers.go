package draft

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// providerSign is what shows a provider. Each pattern matches only whole words of a text in lower case.
type providerSign struct {
	name string
	// inCode is also looked for in settings and in lists of libraries.
	inCode *regexp.Regexp
	// inLibraries is nil if the name alone says nothing there.
	inLibraries *regexp.Regexp
}

var providerSigns = []providerSign{
	{name: "SES", inCode: wholeWords(
		`(client-|aws-sdk-(rails-)?|aws-actionmailer-|service/|services\.|<artifactid>|django[-_]|amazon[-_]|mail_mailer=)ses(v2)?`,
		`amazon-mailer`, `ses(v2)?client`, `client\(\s*(service_name\s*=\s*)?["']ses(v2)?["']`,
	)},
	sdkOf("SendGrid", `sendgrid`),
	sdkOf("Twilio", `(go)?twilio`),
	sdkOf("Mailgun", `mailgun`),
	sdkOf("Postmark", `postmark(app|er)?`),
}

// sdkOf matches the word of a provider where it is imported, chosen, or called by its host. Frameworks list each
// provider in their settings, so in code the word alone says nothing.
func sdkOf(name, word string) providerSign {
	const before = `(?m:^|;|<\?php)[ \t]*(import|from|use) +(static +)?\\?(com\.)?` + // a statement, and no sentence of a comment
		`|(import|from|require)[ (]*["']@?|github\.com/([\w/-]*[/_-])?|backends\.|mail_mailer=|https://api\.(eu\.)?`
	return providerSign{name: name, inCode: wholeWords("(" + before + ")" + word), inLibraries: wholeWords(word)}
}

// wholeWords matches any of the patterns, unless a letter touches it: "service/ses" is not in "selfservice/session".
func wholeWords(patterns ...string) *regexp.Regexp {
	return regexp.MustCompile(`(^|[^a-z])(` + strings.Join(patterns, "|") + `)($|[^a-z])`)
}

// noteProviders looks for them in a file.
func (d *draft) noteProviders(file, text string) {
	isPackages := packageFile.MatchString(file)
	if !isPackages && !sourceFile.MatchString(file) && !envFile.MatchString(file) {
		return
	}
	text = strings.ToLower(text)
	for _, p := range providerSigns {
		named := strings.Contains(text, strings.ToLower(p.name)) || isPackages // far quicker than the pattern
		if !named || slices.Contains(d.providers, p.name) {
			continue
		}
		isLibrary := isPackages && p.inLibraries != nil && p.inLibraries.MatchString(text)
		if isLibrary || p.inCode.MatchString(text) {
			d.providers = append(d.providers, p.name)
		}
	}
}

// dummies are values that the SDKs accept, by the name of a setting. The first that fits counts.
var dummies = []struct {
	name  *regexp.Regexp
	value string
}{
	{regexp.MustCompile(`TWILIO_(ACCOUNT_)?SID$`), "AC" + strings.Repeat("0", 32)},
	{regexp.MustCompile(`TWILIO_\w*SERVICE_SID$`), "MG" + strings.Repeat("0", 32)},
	{regexp.MustCompile(`TWILIO_\w*(FROM|NUMBER|PHONE)$`), `"+15005550006"`},
	{regexp.MustCompile(`SENDGRID_(API_)?KEY$`), "SG.dummy"},
	{regexp.MustCompile(`MAILGUN_(SENDER_)?DOMAIN$`), "mg.example.com"},
	{regexp.MustCompile(`(TWILIO|MAILGUN|POSTMARK)_((API|AUTH|SERVER|SERVER_API)_)?(KEY|TOKEN|SECRET)$`), "dummy"},
}

// findProviders gives dummy keys to the providers that the application uses.
func (d *draft) findProviders() {
	slices.Sort(d.providers)
	for _, name := range d.names() {
		if !slices.ContainsFunc(d.providers, func(p string) bool { return strings.Contains(name, strings.ToUpper(p)) }) {
			continue
		}
		for _, dummy := range slices.Backward(dummies) {
			if dummy.name.MatchString(name) {
				d.env[name] = dummy.value
			}
		}
	}
}

// aboutProviders is the comment below env.
func (d *draft) aboutProviders(composed bool) string {
	switch all := strings.Join(d.providers, ", "); {
	case all == "":
		return ""
	case composed:
		return fmt.Sprintf("  # %s: in containers, give the SDK the address $FAKE_API_URL. The AWS SDKs get it by themselves.\n", all)
	default:
		return fmt.Sprintf("  # %s: no address has to be set. In the test, the real host names lead to a fake, which takes any key.\n", all)
	}
}
