package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/ledger"
)

func TestCellsComeFromTheLedgerAndTheCaller(t *testing.T) {
	rows := []ledger.Attempt{
		{Recipient: "a", Stored: true, Fault: "stored:hang"},
		{Recipient: "a", Stored: true},
		{Recipient: "b", Stored: true},
		{Recipient: "c", Fault: "entry:reply"},
		{Recipient: "d", Stored: true},
	}
	calls := [][]call{{
		{API: "Postmark", Package: "p", Version: "1.0", Fault: hang, To: []string{"a"}, Saw: "success", Seconds: 5.2},
		{API: "Postmark", Package: "p", Version: "1.0", Fault: partlyFailed, To: []string{"b", "c", "d"}},
	}, nil}
	for i := range calls[0] {
		require.NoError(t, calls[0][i].count(rows))
	}
	require.Contains(t, pageOf(calls, time.Minute), "| Postmark | Python: `p` 1.0 | – | **2**; success after 5 s | – | – | **1, 0, 1**; still waits |")

	require.Error(t, (&call{Fault: hang, To: []string{"b"}, Saw: "success"}).count(rows), "a fault that met nothing")
	require.Error(t, (&call{Fault: noFault, To: []string{"c"}, Saw: "success"}).count(rows), "an SDK that does not work")
}
