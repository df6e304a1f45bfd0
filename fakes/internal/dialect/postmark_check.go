package dialect

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// This file has what Postmark refuses in an email.

// The limits of https://postmarkapp.com/developer/user-guide/send-email-with-api. Characters are counted as in UTF-16.
const (
	postmarkFromLength    = 255
	postmarkSubjectLength = 2000
	postmarkTagLength     = 1000
	postmarkBody          = 5 << 20 // bytes of TextBody, and of HtmlBody
)

// The limits of Metadata, and the text of their error: https://github.com/dittofeed/dittofeed/pull/1759.
const (
	postmarkMetadata      = 10
	postmarkMetadataName  = 20
	postmarkMetadataValue = 80
)

// postmarkForbiddenExtensions are the "Forbidden File Types" of the user guide.
var postmarkForbiddenExtensions = strings.Fields(`
	bat bin chm com cpl crt exe hlp hta inf ins isp jse lnk mdb msc msi msp mst pcd pif reg scr sct shs vba vbe vbs wsf wsh wsl`)

// check looks at the fields as they were sent, before a template is filled in.
func (e postmarkEmail) check(r *request) *failure {
	switch {
	case utf16Length(e.From) > postmarkFromLength:
		return r.invalid("Invalid 'From' value: it is limited to %d characters.", postmarkFromLength)
	case utf16Length(e.Subject) > postmarkSubjectLength:
		return r.invalid("Invalid 'Subject' value: it is limited to %d characters.", postmarkSubjectLength)
	case utf16Length(e.Tag) > postmarkTagLength:
		return r.invalid("Invalid 'Tag' value: it is limited to %d characters.", postmarkTagLength)
	case max(len(e.TextBody), len(e.HTMLBody)) > postmarkBody:
		return r.invalid("TextBody and HtmlBody are limited to 5 MB each.")
	case len(e.Metadata) > postmarkMetadata:
		return r.invalid("Invalid metadata content. It is limited to %d fields.", postmarkMetadata)
	}
	for _, name := range slices.Sorted(maps.Keys(e.Metadata)) {
		if utf16Length(name) > postmarkMetadataName || utf16Length(fmt.Sprint(e.Metadata[name])) > postmarkMetadataValue {
			return r.invalid("Invalid metadata content. Field names are limited to %d characters and field values are limited to %d characters in length. "+
				"The '%s' field in your metadata content exceeds these limits.", postmarkMetadataName, postmarkMetadataValue, name)
		}
	}
	for _, a := range e.Attachments {
		if slices.Contains(postmarkForbiddenExtensions, extension(a.Name)) {
			return failure{status: 422, name: "411"}.saying("Forbidden attachment type: '%s'.", a.Name)
		}
	}
	return nil
}

func checkPostmark(r *request, m *Message) *failure {
	switch {
	case m.count() == 0:
		return r.invalid("Zero recipients specified")
	case m.count() > postmarkRecipients:
		return r.invalid("Exceeded the maximum of %d recipients per message.", postmarkRecipients)
	case !isAddress(bare(m.From)):
		return r.invalid("Invalid 'From' address: '%s'.", m.From)
	}
	for _, f := range m.addressFields() {
		// From is a list too, so a name with a comma needs quotes: https://github.com/ActiveCampaign/postmark-gem/issues/140.
		for _, address := range splitAddresses(f.list...) {
			if problem := checkPostmarkAddress(r, f.name, bare(address)); problem != nil {
				return problem
			}
		}
	}
	if !m.hasBody() {
		return r.invalid("Provide either email TextBody or HtmlBody or both.")
	}
	return nil
}

// The patterns and the rule for dots are those of https://postmarkapp.com/support/article/1180-what-does-errorcode-300-mean.
var (
	postmarkMailbox = regexp.MustCompile("^[a-zA-Z0-9.!#$%&'`*+/=^_{}|~-]+$")
	postmarkDomain  = regexp.MustCompile(`^(\.?[a-zA-Z0-9-])+$`)
)

func checkPostmarkAddress(r *request, field, address string) *failure {
	local, domain := splitAtDomain(address)
	switch {
	case !strings.Contains(address, "@"):
		return r.invalid("Error parsing '%s': Illegal email address '%s'. It must contain the '@' symbol.", field, address)
	case !postmarkMailbox.MatchString(local), hasStrayDot(local):
		return r.invalid("Error parsing '%s': Illegal email mailbox '%s' in address '%s'.", field, local, address)
	case !postmarkDomain.MatchString(domain), !isAddress(address):
		return r.invalid("Error parsing '%s': Illegal email domain '%s' in address '%s'.", field, domain, address)
	}
	return nil
}
