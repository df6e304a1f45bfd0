package inbox

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheLoginProtectsEveryRouteThatShowsOrChangesAMessage(t *testing.T) {
	file := filepath.Join(t.TempDir(), "users")
	require.NoError(t, os.WriteFile(file, []byte("# the team\nann:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=\n"), 0o600))
	for _, variable := range []string{"MP_UI_AUTH=bob:other ann:secret", "MP_UI_AUTH_FILE=" + file} {
		in := start(t, Options{}, variable, "MP_WEBROOT=/mail")
		resend := in.Addrs["resend"]
		status := func(method, address, authorization string) int {
			req, err := http.NewRequest(method, address, nil)
			require.NoError(t, err)
			req.Header.Set("Authorization", authorization)
			resp, err := http.DefaultClient.Do(req)
			require.NoError(t, err)
			require.NoError(t, resp.Body.Close())
			return resp.StatusCode
		}
		const right, wrong = "Basic YW5uOnNlY3JldA==", "Basic YW5uOndyb25n" // ann:secret, ann:wrong

		sent, _ := request(t, "POST", resend+"/emails", `{"from":"a@shop.test","to":["b@shop.test"],"subject":"s","text":"t"}`)
		require.Equal(t, http.StatusOK, sent)
		routes := []string{
			"POST " + in.URL + "/reset", "DELETE " + in.URL + "/api/v1/messages", "POST " + in.URL + "/api/v1/send",
			"GET " + resend + "/emails", "PATCH " + resend + "/emails/1", "POST " + resend + "/emails/1/cancel", "POST " + resend + "/webhooks",
			"GET " + in.Addrs["twilio"] + "/2010-04-01/Accounts/AC1/Messages.json",
		}
		pages := []string{"/", "/api/v1/message/latest", "/api/v2/messages", "/view/latest.txt", "/mails/1/raw", "/ledger", "/wait?recipient=*"}
		for _, path := range pages {
			for _, root := range []string{in.URL, resend + "/_control", in.Addrs["ses"] + "/_control"} {
				require.Equal(t, http.StatusOK, status("GET", root+path, right), root+path)
				routes = append(routes, "GET "+root+path)
			}
		}
		for _, route := range routes {
			method, address, _ := strings.Cut(route, " ")
			for _, authorization := range []string{"", wrong, "Bearer key"} {
				require.Equal(t, http.StatusUnauthorized, status(method, address, authorization), route)
			}
		}
		require.Equal(t, http.StatusOK, status("GET", resend+"/emails", "Bearer ann:secret"))
		for _, path := range []string{"/healthz", "/livez", "/readyz"} {
			require.Equal(t, http.StatusOK, status("GET", in.URL+path, ""), path)
		}
	}
}
