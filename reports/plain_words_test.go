package reports

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEffectHasNoRuleIDs(t *testing.T) {
	t.Parallel()
	for saved, shown := range map[string]string{
		"affected: closes-after-250 30 (replied:drop), +9997 8 (request:408)": "affected: 30 × connection closed after the reply, 8 × error 408 after the request",
		"got no reply (stored:hang 16, dot:delay 2)":                          "got no reply (16 × no reply after the message was stored, 2 × delay at the final dot)",
		"affected: 3 (rcpt:greylist)":                                         "affected: 3 (greylist at RCPT)",
		"ticket:b1 3 times; connect: refused; email:a":                        "ticket:b1 3 times; connect: refused; email:a",
	} {
		require.Equal(t, shown, plainEffect(saved))
	}
}

func TestEventKeepsAKeyThatLooksLikeAnID(t *testing.T) {
	t.Parallel()
	require.Equal(t, "read request:7, fault error 451 at RCPT", plainEvent("read request:7, fault rcpt:451"))
	require.Equal(t, "read request:7", plainEvent("read request:7"))
}

func TestEffectCountsEachKindOnceAndInItsNumber(t *testing.T) {
	t.Parallel()
	for saved, shown := range map[string]string{
		"unknown 42 (rcpt:550), large 32 (dot:552), bad 35 (rcpt:550)": "77 × error 550 at RCPT, 32 × error 552 at the final dot",
		"(stored:hang 2, stored:swallow 3)":                            "(5 × no reply after the message was stored)",
		"notifyd-1 got SIGKILL 1 times":                                "notifyd-1 got SIGKILL 1 time",
		"1 connections were cut in 1 rounds":                           "1 connection was cut in 1 round",
		"21 connections were cut 0.1 times":                            "21 connections were cut 0.1 times",
	} {
		require.Equal(t, shown, plainEffect(saved))
	}
}
