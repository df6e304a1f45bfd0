package draft

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAProviderIsSeenOnlyInWholeWords(t *testing.T) {
	for _, c := range []struct{ file, text, want string }{
		{"main.go", `import "shop.example.com/selfservice/session"`, ""},
		{"main.go", `import "shop.example.com/service/session"`, ""},
		{"main.go", `var addressesClient, responsesClient *Client`, ""},
		{"main.go", `import "github.com/shop/postmarketos"`, ""},
		{"package.json", `{"dependencies": {"client-sessions": "1", "postmarkdown": "1"}}`, ""},
		{"pom.xml", `<artifactId>session-store</artifactId>`, ""},
		{"app.py", `table = "django_session"; from app.services.session import Session`, ""},
		{"app.py", "# We moved away from SendGrid because Mailgun was cheaper.\n# Do not use Twilio.", ""},
		{"app.py", "import mailgunk", ""},

		{"main.go", `import "github.com/aws/aws-sdk-go-v2/service/sesv2"`, "SES"},
		{"package.json", `{"dependencies": {"@aws-sdk/client-ses": "3", "@sendgrid/mail": "8"}}`, "SES SendGrid"},
		{"pom.xml", `<dependency><artifactId>ses</artifactId></dependency>`, "SES"},
		{"composer.json", `{"require": {"symfony/amazon-mailer": "7"}}`, "SES"},
		{"settings.py", `EMAIL_BACKEND = "anymail.backends.amazon_ses.EmailBackend"`, "SES"},
		{"app.py", `boto3.client('ses')`, "SES"},
		{".env", "MAIL_MAILER=ses", "SES"},
		{"app.py", "import os\nfrom postmarker.core import PostmarkClient\ndef send():\n    import sendgrid", "SendGrid Postmark"},
		{"app.js", `const Mailgun = require("mailgun.js"); import mail from '@sendgrid/mail'`, "SendGrid Mailgun"},
		{"app.php", `<?php use Twilio\Rest\Client;`, "Twilio"},
		{"App.java", "package shop;\nimport com.sendgrid.*;", "SendGrid"},
		{"main.go", `import ("github.com/sfreiberg/gotwilio"; "github.com/mailgun/mailgun-go/v4")`, "Twilio Mailgun"},
		{"app.rb", `post("https://api.postmarkapp.com/email")`, "Postmark"},
		{"Gemfile", `gem "twilio-ruby"`, "Twilio"},
	} {
		var d draft
		d.noteProviders(c.file, c.text)
		require.Equal(t, c.want, strings.Join(d.providers, " "), "%s: %s", c.file, c.text)
	}
}
