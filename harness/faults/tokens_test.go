package faults

import (
	"encoding/base64"
	"encoding/json"
	"net/http"
	"net/textproto"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
)

func TestOnlyTheLatestTokenLogsIn(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "token")
	tokens, err := StartTokens(file)
	require.NoError(t, err)
	defer func() { require.NoError(t, tokens.Close()) }()
	server, err := smtp.Start(smtp.Options{Token: tokens.Valid})
	require.NoError(t, err)
	defer func() { require.NoError(t, server.Close()) }()
	ask := func(secret string) string {
		resp, err := http.PostForm(tokens.URL, url.Values{"client_secret": {secret}})
		require.NoError(t, err)
		defer func() { _ = resp.Body.Close() }()
		var answer map[string]any
		require.NoError(t, json.NewDecoder(resp.Body).Decode(&answer))
		token, _ := answer["access_token"].(string)
		return token
	}
	replies := func(token string) (codes []int) {
		c, err := textproto.Dial("tcp", server.Addr())
		require.NoError(t, err)
		defer func() { _ = c.Close() }()
		_, _, err = c.ReadResponse(220)
		require.NoError(t, err)
		for _, line := range []string{"EHLO shop", "AUTH XOAUTH2 " + base64.StdEncoding.EncodeToString([]byte("user=shop\x01auth=Bearer "+token+"\x01\x01")), ""} {
			require.NoError(t, c.PrintfLine("%s", line))
			code, _, err := c.ReadResponse(0)
			require.NoError(t, err)
			if codes = append(codes, code); code == 235 {
				break
			}
		}
		return codes
	}

	require.Empty(t, ask("wrong"))
	first := ask(tokens.Secret)
	require.Equal(t, []int{250, 235}, replies(first))
	require.NoError(t, tokens.revoke())
	require.Equal(t, []int{250, 334, 535}, replies(first))
	saved, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, ask(tokens.Secret), strings.TrimSpace(string(saved)))
	require.Equal(t, []int{250, 235}, replies(ask(tokens.Secret)))
}
