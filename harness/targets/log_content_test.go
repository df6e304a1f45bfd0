package targets

import (
	"bytes"
	"encoding/json"
	"fmt"
	"mime/quotedprintable"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestContentIsFoundInALogHoweverItIsEncoded(t *testing.T) {
	t.Parallel()
	text := "Hello,\n\n" + wordingOf("en").showThis
	var quoted bytes.Buffer
	w := quotedprintable.NewWriter(&quoted)
	_, _ = w.Write([]byte("Xin chào,\nSự kiện: Final of b1"))
	require.NoError(t, w.Close())
	for _, logged := range []any{text, quoted.String(), []byte(text), []byte("1" + text), []byte("12" + text), offers("c")[0]} {
		line, err := json.Marshal(map[string]any{"msg": "sent", "content": logged})
		require.NoError(t, err)
		require.NotEmpty(t, contentIn(string(line)), "%s", line)
	}
	require.Empty(t, contentIn(`{"msg":"sent","booking_id":"b1","dedupe_key":"ticket:b1","type":"TICKET_CONFIRMATION"}`))
}

func TestEachContentPhraseOccursInAMessage(t *testing.T) {
	t.Parallel()
	p := modelOf(PipelineConfig{})
	messages := fmt.Sprint(p.Offers("c"))
	for i := range 100 {
		id := fmt.Sprint("b", i)
		messages += fmt.Sprint(p.Ticket(id), p.notification(Notification{Key: id}))
	}
	for _, phrase := range contentPhrases() {
		require.Contains(t, messages, phrase)
	}
}
