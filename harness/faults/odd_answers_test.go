package faults

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/providers"
	"mailproof/fakes/resendapi"
	"mailproof/fakes/script"
	"mailproof/internal/sleep"
)

// Rules that change an answer would all meet the first request, if they were in place together.
func TestEachOddAnswerMeetsARequestOfItsOwn(t *testing.T) {
	t.Parallel()
	api, err := resendapi.Start(resendapi.Options{})
	require.NoError(t, err)
	defer func() { require.NoError(t, api.Close()) }()
	o := eachOnce(script.On(providers.StageStored, providers.Empty), script.On(providers.StageStored, providers.NoID))(Site{Mail: api}, Params{ID: "odd"})
	ctx, done := context.WithCancel(t.Context())
	var witness Witness
	go func() { defer done(); witness, _ = o.Inject(t.Context()) }()

	var odd []string
	header := http.Header{"Authorization": {"Bearer re_x"}, "User-Agent": {"test"}, "Content-Type": {"application/json"}}
	for sleep.For(ctx, 50*time.Millisecond) {
		_, body, err := request(t.Context(), http.MethodPost, api.URL+"/emails", header, []byte(`{"from":"a@b.test","to":"c@d.test","subject":"s","text":"t"}`))
		require.NoError(t, err)
		if len(body) < len(`{"id":""}`) {
			odd = append(odd, string(body))
		}
	}
	require.Equal(t, []string{"", "{}"}, odd)
	require.Equal(t, 2, witness.Count)
	require.Empty(t, api.Rules())
}
