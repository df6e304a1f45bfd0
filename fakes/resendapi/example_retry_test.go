package resendapi_test

import (
	"net/http"
	"strings"
	"testing"

	"mailproof/fakes/resendapi"
)

func TestRetryWithTheSameKeySendsOnce(t *testing.T) {
	// Store the first request's email, and close the connection instead of responding.
	srv := resendapi.NewServer(t, resendapi.On(resendapi.StageStored, resendapi.Drop).First(1))

	for range 3 { // stands for your application, which retries
		ticket := `{"from": "shop@shop.test", "to": "ann@shop.test", "subject": "Your ticket", "text": "Row 7"}`
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, srv.URL+"/emails", strings.NewReader(ticket))
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Authorization", "Bearer re_test")
		req.Header.Set("Idempotency-Key", "ticket:42")
		if resp, err := http.DefaultClient.Do(req); err == nil {
			_ = resp.Body.Close()
			break
		}
	}

	if v := srv.Verdict("ticket:42"); v.Copies != 1 || v.Deduplicated != 1 {
		t.Errorf("want one copy and one deduplicated request, got %+v", v)
	}
}
