package polling

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"uuid"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/delivery"
)

func TestRowsAreTakenByPriorityAndThenInTheOrderOfTheStore(t *testing.T) {
	t.Parallel()
	types := []contract.MailType{contract.Urgent, contract.TicketConfirmation, contract.Transactional}
	var stored []delivery.Row
	byType := make([][]delivery.Row, len(types))
	for n := range 20 {
		for i, mailType := range slices.Backward(types) {
			row := delivery.Row{Type: mailType, Recipient: fmt.Sprintf("c%d@example.test", n)}
			stored = append(stored, row)
			byType[i] = append(byType[i], row)
		}
	}
	claimable := func(context.Context, map[contract.MailType]int, []uuid.UUID) ([]delivery.Row, error) {
		return stored, nil
	}
	loop := New(Config{Types: types, Claimable: claimable})
	require.Equal(t, slices.Concat(byType...), loop.take(t.Context()))
}
