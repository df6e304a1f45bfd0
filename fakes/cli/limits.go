package cli

import (
	"cmp"
	"errors"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"mailproof/fakes/smtp"
)

// addLimits adds the flags about the limits of an account.
func addLimits(c *cobra.Command, l *smtp.Limits) {
	const usual = "; 0 for no limit (default: that of --like)"
	fl := c.Flags()
	fl.StringVar(&l.Like, "like", "", "simulate the limits of this provider, with its replies: "+strings.Join(smtp.Providers(), ", "))
	fl.Func("rate-limit", "accept this `number` of emails a second"+usual, limitOf(&l.Rate))
	fl.Func("max-parallel", "accept this `number` of emails at a time"+usual, limitOf(&l.Parallel))
	fl.Func("daily-quota", "accept this `number` of recipients in 24 hours"+usual, limitOf(&l.DailyQuota))
}

// limitOf reads a limit for which 0 means none.
func limitOf(into *int) func(string) error {
	return func(text string) error {
		n, err := strconv.Atoi(text)
		if err != nil || n < 0 {
			return errors.New("want a whole number, or 0 for no limit")
		}
		*into = cmp.Or(n, smtp.NoLimit)
		return nil
	}
}
