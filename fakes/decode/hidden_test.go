package decode

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestAHiddenLinkIsNoActionAndAHiddenCodeComesLast(t *testing.T) {
	const (
		secret  = `<a href="https://shop.test/reset?token=1">Reset</a> Your code is 111222`
		visible = `<p><a href="https://shop.test/next">Continue</a> Your code is 482913`
	)
	for _, hidden := range []string{
		`<div style="color: red; DISPLAY : none !important">` + secret + `</div>`,
		`<div style="visibility:hidden"><div>nested</div>` + secret + `</div>`,
		`<p hidden>` + secret, // the next paragraph ends it
		`<template>` + secret + `</template>`,
	} {
		m := Message{HTML: hidden + visible}
		assert.Equal(t, []string{"https://shop.test/next"}, m.ActionLinks(), hidden)
		assert.Len(t, m.Links(), 2, hidden)
		codes, _ := m.Codes()
		assert.Equal(t, []string{"482913", "111222"}, codes, hidden)
	}
	shown := Message{HTML: `<div aria-hidden="true" style="overflow:hidden; mso-display:none; font-size:0">` + secret + `</div>`}
	assert.Len(t, shown.ActionLinks(), 1)
}

func TestABrowserDropsLineBreaksAndTabsFromALink(t *testing.T) {
	m := Message{HTML: "<a href=\"https://shop.test/a\">Shop</a><a href=\" https://shop.test/b?t=abc\r\n1\t23\">Confirm</a>"}
	assert.Equal(t, []string{"https://shop.test/b?t=abc123", "https://shop.test/a"}, m.ActionLinks())
}
