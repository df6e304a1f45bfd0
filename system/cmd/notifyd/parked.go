package main

import (
	"context"
	"io"

	"github.com/spf13/cobra"

	"mailproof/system/delivery/parked"
	"mailproof/system/notifyd"
	"mailproof/system/ops/parkedcmd"
)

func parkedCommand(out io.Writer) *cobra.Command {
	return parkedcmd.New("notifyd", out, func(cmd *cobra.Command, do func(context.Context, parked.Operator) error) error {
		return operate(cmd, notifyd.OperateParked, do)
	})
}
