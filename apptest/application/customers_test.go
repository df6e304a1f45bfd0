//go:build linux

package application

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCustomersHaveTheDomainOfTheFile(t *testing.T) {
	for more, want := range map[string]string{
		"":                           "customer7@mail.example.com",
		"domain: Shop.Example":       "customer7@shop.example",
		"domain: example.net":        "customer7@example.net",
		"domain: eu.my-shop.invalid": "customer7@eu.my-shop.invalid",
	} {
		f, err := Load(write(t, "mailproof.yaml", "order: x\n"+more))
		require.NoError(t, err)
		require.Equal(t, want, f.Address(7))
	}
}

func TestDomainOfRealPeopleIsRefused(t *testing.T) {
	for _, domain := range []string{"shop.de", "myexample.com", "example.com.au", "test", "a..test", "a b.test", "me@shop.test", strings.Repeat("a.", 100) + "test"} {
		_, err := Load(write(t, "mailproof.yaml", "order: x\ndomain: "+domain))
		require.ErrorContains(t, err, "line 2: domain is", domain)
	}
	_, err := Load(write(t, "mailproof.yaml", "workload: x\ndomain: shop.test"))
	require.ErrorContains(t, err, "line 2: domain is that of $EMAIL in order")
}
