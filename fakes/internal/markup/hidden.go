package markup

import (
	"regexp"
	"slices"
	"strings"

	"golang.org/x/net/html"
)

var (
	hidingStyle = regexp.MustCompile(`(?i)(?:^|[\s;])(?:display\s*:\s*none|visibility\s*:\s*hidden)`)
	// mayHide spares most emails the parser.
	mayHide = regexp.MustCompile(`(?i)hidden|display\s*:\s*none|<template`)
)

// SplitHidden returns the HTML without the elements that hide themselves, and those elements. It reads no style sheet.
// HTML that is nested too deeply for the parser counts as shown.
func SplitHidden(source string) (shown, hidden string) {
	if !mayHide.MatchString(source) {
		return source, ""
	}
	root, err := html.ParseWithOptions(strings.NewReader(source), html.ParseOptionEnableScripting(false))
	if err != nil {
		return source, ""
	}
	var kept, removed strings.Builder
	removeHidden(root, &removed)
	if html.Render(&kept, root) != nil {
		return source, ""
	}
	return kept.String(), removed.String()
}

func removeHidden(parent *html.Node, removed *strings.Builder) {
	for _, child := range slices.Collect(parent.ChildNodes()) {
		if !hidesItself(child) {
			removeHidden(child, removed)
			continue
		}
		parent.RemoveChild(child)
		removed.WriteString("<p>")
		_ = html.Render(removed, child) // it fails only for a tree that no parser has made
	}
}

func hidesItself(n *html.Node) bool {
	hides := func(a html.Attribute) bool {
		return a.Key == "hidden" || (a.Key == "style" && hidingStyle.MatchString(a.Val))
	}
	return n.Type == html.ElementNode && (n.Data == "template" || slices.ContainsFunc(n.Attr, hides))
}
