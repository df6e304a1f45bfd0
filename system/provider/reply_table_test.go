package provider

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/emersion/go-smtp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"mailproof/internal/docgen"
)

const (
	shop = "shop@sender.example"
	bob  = "bob@customer.example"
)

// heard reads a reply as a session or the Resend sender does.
func heard(t *testing.T, stage Stage, reply, to string) error {
	t.Helper()
	if stage == StageResponse {
		status, err := strconv.Atoi(reply[:3])
		require.NoError(t, err)
		name, message, _ := strings.Cut(reply[4:], ": ")
		body, err := json.Marshal(resendError{name, message})
		require.NoError(t, err)
		_, err = ClassifyResend(status, nil, body, true)
		return err
	}
	client, server := net.Pipe()
	defer func() { _ = errors.Join(client.Close(), server.Close()) }()
	go func() { _, _ = io.WriteString(server, strings.ReplaceAll(reply, `\n`, "\r\n")+"\r\n") }()
	f := failure(t.Context(), stage, smtp.NewClient(newConn(client, "")).Hello("x"))
	return rowOf(f, shop, to).refusal(f)
}

// label says in one word what err means, and checks that its type and fields agree.
func label(t *testing.T, err error, to string) string {
	t.Helper()
	f, ok := FailureOf(err)
	require.True(t, ok)
	_, rejected := errors.AsType[*SenderRejectedError](err)
	_, transient := errors.AsType[*TransientError](err)
	require.Equal(t, f.About == AboutAccount, rejected)
	require.Equal(t, f.About == AboutRate || f.Unavailable, transient && f.Free)
	switch {
	case f.Unavailable:
		return "outage"
	case f.About != AboutEmail:
		return cmp.Or(string(f.Limit), string(f.About))
	case isOfAddress(f, to):
		return "address"
	default:
		return "email"
	}
}

func TestRepliesOfServers(t *testing.T) {
	t.Parallel()
	file, err := os.ReadFile("testdata/replies.txt")
	require.NoError(t, err)
	used := map[string]bool{}
	for line := range strings.SplitSeq(string(file), "\n") {
		if line == "" || line[0] == '#' {
			continue
		}
		part := strings.SplitN(line, " ", 3)
		err := heard(t, Stage(part[1]), part[2], bob)
		f, _ := FailureOf(err)
		r := rowOf(f, shop, bob)
		used[r.what] = true
		assert.Equal(t, part[0], label(t, err, bob), "%s\nrow: %s", line, r.what)
	}
	for _, r := range replyTable {
		assert.True(t, used[r.what], "no reply for the row %q", r.what)
	}
}

func TestWordsOfAnAddressDecideNothing(t *testing.T) {
	t.Parallel()
	for _, to := range []string{"throttled@a.example", "a@rate-limit.example", "Daily-Quota-Exceeded@a.example", "a@submissionquotaexceeded.example", "throttled@x.y"} {
		local, domain, _ := strings.CutLast(to, "@")
		for _, quoted := range []string{to, "<" + to + ">:", "<" + local + ">", local + "...", "'" + local + "'", domain, "mx." + domain, strings.ToUpper(to)} {
			err := heard(t, StageRcpt, "550 "+quoted+" refused", to)
			require.Equal(t, "email", label(t, err, to), quoted)
		}
	}
	for _, to := range []string{"rate@a.example", "e@e.e", "mailbox-full@greylist.example"} {
		err := heard(t, StageDot, "450 <"+to+"> Maximum sending rate exceeded", to)
		require.Equal(t, "rate", label(t, err, to), to)
	}
}

func TestDocsShowTheTable(t *testing.T) {
	t.Parallel()
	table := docgen.Header("the reply says", "at", "about", "source")
	for _, r := range slices.Concat(replyTable, twilioTable) {
		require.NotEmpty(t, r.source, r.what)
		about := cmp.Or(string(r.about), "email")
		if r.limit != "" {
			about += " (" + string(r.limit) + ")"
		} else if r.ofAddress {
			about += " (address or size)"
		}
		table += fmt.Sprintf("| %s | %s | %s | %s |\n", r.what, r.at.name, about, links(r.source))
	}
	docgen.Block(t, "../../docs/system/provider-replies.md", "replies", table)
}

func links(sources string) string {
	words := strings.Fields(sources)
	for i, w := range slices.Clone(words) {
		if rest, ok := strings.CutPrefix(w, "https://"); ok {
			host, _, _ := strings.Cut(rest, "/")
			words[i] = fmt.Sprintf("[%s](%s)", host, w)
		}
	}
	return strings.Join(words, " ")
}
