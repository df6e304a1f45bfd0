//go:build linux

package application

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/ledger"
)

func TestProvidersHostNamesLeadToTheFake(t *testing.T) {
	machine := func() (all []string) {
		for _, name := range []string{"hosts", "resolv.conf", "nsswitch.conf"} {
			text, _ := os.ReadFile("/etc/" + name)
			all = append(all, string(text))
		}
		return all
	}
	before := machine()
	defer func() { require.Equal(t, before, machine()) }()
	if !isolate(t) {
		return
	}
	t.Setenv("HTTPS_PROXY", "http://127.0.0.1:9")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "the caller's")
	post, err := os.ReadFile("testdata/post.py")
	require.NoError(t, err)
	const certifi, excon = ".venv/lib/python3.13/site-packages/certifi/cacert.pem", "vendor/bundle/ruby/3.3.0/gems/excon-1.2.0/data/cacert.pem"
	f := loadIn(t, "", texts{"post.py": string(post), certifi: "its own", excon: "its own"})
	s, end, err := startIn(t, f)
	require.NoError(t, err)
	defer end()

	for i, line := range []string{"email.mx-central-1.amazonaws.com", "email-fips.us-east-1.amazonaws.com " + certifi, "email.eu-west-1.api.aws " + excon} {
		require.NoError(t, s.Shell.Run(t.Context(), "order", "python3 post.py "+line))
		require.EqualValues(t, i+1, s.Mail.Resend.Totals().Stored, line)
	}
	require.NoError(t, s.Shell.Run(t.Context(), "order", "python3 send.py starttls smtp.sendgrid.net 587 ann@shop.test"))
	require.NoError(t, s.Shell.Run(t.Context(), "order", `test "$AWS_EC2_METADATA_DISABLED $AWS_SECRET_ACCESS_KEY" = "true mailproof-dummy"`))
	own, err := os.ReadFile(filepath.Join(f.Dir, certifi))
	require.NoError(t, err)
	require.Equal(t, "its own", string(own))

	for _, host := range []string{"api.sendgrid.com", "api.other.test"} {
		require.Error(t, s.Shell.Run(t.Context(), "order", "python3 post.py "+host))
		require.Contains(t, strings.Join(s.Diagnosis.Seen(), "\n"), host)
	}
	require.Len(t, s.Diagnosis.Unanswered(), 1)
}

func TestHostsFileLosesOnlyTheProviders(t *testing.T) {
	require.Equal(t, "127.0.0.1 localhost\n0.0.0.0 ads.test\n",
		withoutProviders("127.0.0.1\tlocalhost # own\n\n0.0.0.0 API.sendgrid.com ads.test\n::1 api.twilio.com\n"))
}

func TestEachOrderHasItsOwnPhone(t *testing.T) {
	f := loadIn(t, "domain: Shop.test", nil)
	for n := 1; n <= MostOrders; n++ {
		email := fmt.Sprintf("customer%d@shop.test", n)
		require.Equal(t, email, f.Customer(Phone(n)))
		require.Equal(t, Phone(n), Addressee(ledger.Attempt{Transport: "twilio", Recipient: email}))
	}
	require.Equal(t, "+12025550200", f.Customer("+12025550200"))
	require.Equal(t, Phone(1), File{Workload: "./orders"}.Customer(Phone(1)), "a workload chooses its own numbers")
}
