package main

import "github.com/spf13/pflag"

// mayBeEmpty lets an empty value leave these flags unset, as in a script's --expires-at "$END".
func mayBeEmpty(flags *pflag.FlagSet, names ...string) {
	for _, name := range names {
		f := flags.Lookup(name)
		f.Value = orEmpty{f.Value}
	}
}

type orEmpty struct{ pflag.Value }

func (v orEmpty) Set(text string) error {
	if text == "" {
		return nil
	}
	return v.Value.Set(text)
}
