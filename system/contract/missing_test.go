package contract_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
)

func TestAMissingFieldIsNamedAsMissing(t *testing.T) {
	t.Parallel()
	const sent = `{"schema":1,"version":2,"event_type":"EmailSent","event_id":"e","dedupe_key":"k","booking_id":"b","generation":1}`
	without := func(body, field string) []byte {
		return []byte(strings.Replace(body, `"`+field+`"`, `"other"`, 1))
	}
	for _, field := range []string{"version", "event_type", "event_id", "dedupe_key", "booking_id", "generation"} {
		_, err := contract.DecodeEvent(without(confirmed, field))
		require.ErrorIs(t, err, contract.ErrUndecodable)
		require.ErrorContains(t, err, ": "+field+" is missing")
		_, err = contract.DecodeMailEvent(without(sent, field))
		require.ErrorContains(t, err, ": "+field+" is missing")
	}
	_, err := contract.DecodeMailEvent(without(sent, "schema"))
	require.ErrorContains(t, err, "schema is missing")
	_, err = contract.DecodeRequestEvent([]byte(`{"event_type":"NotificationCancelled","version":null,"notification":{"key":"k"}}`))
	require.ErrorContains(t, err, "version is missing")
}

func TestAnEventInAnEnvelopeNamesTheFieldsThatItHas(t *testing.T) {
	t.Parallel()
	_, err := contract.DecodeEvent([]byte(`{"schema":{"type":"struct"},"payload":` + confirmed + `}`))
	require.EqualError(t, err, `undecodable event: version is missing; the fields are "payload, schema"`)
}

func TestANewerVersionNeedsNoFieldOfThisOne(t *testing.T) {
	t.Parallel()
	_, err := contract.DecodeEvent([]byte(`{"version":9}`))
	require.ErrorContains(t, err, "version 9 is not supported")
	_, err = contract.DecodeMailEvent([]byte(`{"schema":9}`))
	require.ErrorContains(t, err, "schema 9 is not supported")
}
