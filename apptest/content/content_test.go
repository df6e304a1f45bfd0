package content

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/decode"
)

func TestWhatIsKeptOfAnEmailIsBounded(t *testing.T) {
	var m decode.Message
	for i := range 400 {
		m.Text += fmt.Sprintf("code: %0100d http://x.test/%0100[1]d ", i)
		m.Attachments = append(m.Attachments, decode.Attachment{Name: m.Text})
	}
	m.HTML = m.Text
	data, err := json.Marshal(Of(m))
	require.NoError(t, err)
	require.Less(t, len(data), 25<<10)
}
