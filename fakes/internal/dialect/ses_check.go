package dialect

import (
	"cmp"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// This file has what SES refuses in an email. "The model" is the documentation in
// https://github.com/boto/botocore/tree/develop/botocore/data/sesv2, and "the guide" is https://docs.aws.amazon.com/ses/latest/dg/.

func checkSES(r *request, m *Message) *failure {
	switch {
	case m.From == "":
		return r.invalid("Missing required header 'From'.")
	case m.count() == 0:
		return r.invalid("Missing required header 'To'.")
	case m.count() > sesRecipients:
		return r.invalid("Recipient count exceeds %d.", sesRecipients)
	}
	for _, address := range slices.Concat([]string{m.From}, m.To, m.Cc, m.Bcc, m.ReplyTo) {
		if mistake := sesAddressMistake(address); mistake != "" {
			return r.invalid("%s: %s", mistake, address)
		}
	}
	for _, name := range m.fileNames() {
		if SESForbidsFile(name) {
			return r.invalid("Illegal filename '%s'.", name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(m.Headers)) {
		if len(m.Headers[name]) > 1 && slices.Contains(sesSingleHeaders, strings.ToLower(name)) {
			return r.invalid("Duplicate header '%s'.", name)
		}
	}
	return nil
}

var (
	quotedOrComment = regexp.MustCompile(`"(\\.|[^"\\])*"|\([^()]*\)`)
	sesDomain       = regexp.MustCompile(`^[^.]+(\.[^.]+)+$`)
)

// sesAddressMistake returns SES's words for what is wrong with an address; "" if nothing is.
// The model demands ASCII (Destination), and the form UserName@[SubDomain.]Domain.TopLevelDomain (SendEmail of v1).
func sesAddressMistake(mailbox string) string {
	name := quotedOrComment.ReplaceAllString(mailbox[:max(0, strings.LastIndexByte(mailbox, '<'))], "")
	local, domain := splitAtDomain(bare(mailbox))
	quoted := strings.HasPrefix(local, `"`)
	switch {
	case strings.Contains(name, ","): // https://github.com/openstax/accounts/issues/253
		return "Illegal address"
	case strings.Contains(name, ":"): // https://github.com/boto/botocore/issues/1774
		return "Local address contains illegal character"
	case !isASCII(local), !quoted && strings.Contains(local, " "): // https://github.com/openstax/accounts/issues/253
		return "Local address contains control or whitespace"
	case !quoted && strings.Contains(local, ":"): // https://github.com/hcengineering/platform/issues/7864
		return "Local address contains illegal character"
	case !isASCII(domain): // https://github.com/18F/identity-idp/pull/7380
		return "Domain contains illegal character"
	case !isAddress(bare(mailbox)), !sesDomain.MatchString(domain):
		return "Illegal address"
	}
	return ""
}

// sesForbiddenExtensions are those of "Unsupported attachment types" in the guide.
var sesForbiddenExtensions = strings.Fields(`
	ade adp app asp bas bat cer chm cmd com cpl crt csh der exe fxp gadget hlp hta inf ins isp its js jse ksh lib lnk
	mad maf mag mam maq mar mas mat mau mav maw mda mdb mde mdt mdw mdz msc msh msh1 msh2 mshxml msh1xml msh2xml msi msp mst
	ops pcd pif plg prf prg ps1 ps1xml ps2 ps2xml psc1 psc2 reg scf scr sct shb shs sys tmp url
	vb vbe vbs vps vsmacros vss vst vsw vxd ws wsc wsf wsh xnk`)

// SESForbidsFile reports whether SES refuses an attachment of this name.
func SESForbidsFile(name string) bool {
	return slices.Contains(sesForbiddenExtensions, extension(name))
}

// Both lists are in header-fields.html of the guide: what an email may have only once, and what Headers may not set.
var (
	sesSingleHeaders = strings.Fields(`
		accept-language acceptlanguage archived-at auto-submitted bounces-to comments content-alternative content-base
		content-class content-description content-disposition content-duration content-id content-language content-length
		content-location content-md5 content-transfer-encoding content-type date delivered-to disposition-notification-options
		disposition-notification-to dkim-signature domainkey-signature errors-to from importance in-reply-to keywords
		list-archive list-help list-id list-owner list-post list-subscribe list-unsubscribe list-unsubscribe-post
		message-context message-id mime-version organization original-from original-message-id original-recipient
		original-subject precedence priority references reply-to return-path return-receipt-to sender solicitation
		sensitivity subject thread-index thread-topic user-agent vbr-info`)
	sesReservedHeaders = strings.Fields(`
		bcc cc content-disposition content-type date from message-id mime-version reply-to return-path subject to`)
)

// The limits of MessageHeaderList and MessageHeader in the model.
const (
	sesHeaders      = 15
	sesHeaderLength = 996 // name and value together
)

var (
	sesHeaderName  = regexp.MustCompile(`^[!-9;-~]{1,126}$`)
	sesHeaderValue = regexp.MustCompile(`^[ -~]+$`)
)

func checkSESHeaders(r *request, headers []header) *failure {
	if len(headers) > sesHeaders {
		return r.invalid("An email can have no more than %d headers.", sesHeaders)
	}
	for _, h := range headers {
		switch {
		case !sesHeaderName.MatchString(h.Name):
			return r.invalid("Header name <%s> must have 1 to 126 printable ASCII characters, and no colon.", h.Name)
		case slices.Contains(sesReservedHeaders, strings.ToLower(h.Name)):
			return r.invalid("Header <%s> is not supported", h.Name)
		case len(h.Name)+len(h.Value) > sesHeaderLength:
			return r.invalid("The name and value of header <%s> must not exceed %d characters.", h.Name, sesHeaderLength)
		case !sesHeaderValue.MatchString(h.Value):
			return r.invalid("The value of header <%s> must have at least one character, and only printable ASCII.", h.Name)
		}
	}
	return nil
}

type sesTag struct{ Name, Value string }

// sesTagLength is that of MessageTag in the model.
const sesTagLength = 256

// The model allows less, but SES takes these: see the replies recorded for the tests of
// https://github.com/localstack/localstack/pull/8639 and their later versions.
var (
	sesTagName  = regexp.MustCompile(`^(ses:)?[\w-]+$`)
	sesTagValue = regexp.MustCompile(`^[\w.@-]*$`)
)

func checkSESTags(r *request, tags []sesTag) *failure {
	for _, t := range tags {
		switch {
		case t.Name == "":
			return r.invalid("The tag name must be specified.")
		case len(t.Name) > sesTagLength:
			return r.invalid("Tag name cannot exceed %d characters.", sesTagLength)
		case !sesTagName.MatchString(t.Name):
			return r.invalid("Invalid tag name <%s>: only alphanumeric ASCII characters, '_',  '-' are allowed.", t.Name)
		case len(t.Value) > sesTagLength:
			return r.invalid("Tag value cannot exceed %d characters.", sesTagLength)
		case !sesTagValue.MatchString(t.Value):
			return r.invalid("Invalid tag value <%s>: only alphanumeric ASCII characters, '_',  '-' , '.', '@' are allowed.", t.Value)
		}
	}
	return nil
}

// checkSESv1Tags checks a list of the query protocol. The refusal of an empty value was recorded only there.
func checkSESv1Tags(r *request, form url.Values, list string) *failure {
	var tags []sesTag
	var empty *failure
	for n := 1; ; n++ {
		member := list + ".member." + strconv.Itoa(n)
		if !form.Has(member+".Name") && !form.Has(member+".Value") {
			return cmp.Or(checkSESTags(r, tags), empty)
		}
		tags = append(tags, sesTag{form.Get(member + ".Name"), form.Get(member + ".Value")})
		if form.Get(member+".Value") == "" {
			empty = r.invalid("The tag value must be specified.")
		}
	}
}
