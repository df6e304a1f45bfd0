package contract

import "unicode"

// laterCapitals got their lower case after Unicode 15, which Go 1.26 has. Go 1.27 has Unicode 17.
var laterCapitals = &unicode.RangeTable{
	R16: []unicode.Range16{
		{Lo: 0x1C89, Hi: 0x1C89, Stride: 1},
		{Lo: 0xA7CB, Hi: 0xA7CC, Stride: 1},
		{Lo: 0xA7CE, Hi: 0xA7CE, Stride: 1},
		{Lo: 0xA7D2, Hi: 0xA7D4, Stride: 2},
		{Lo: 0xA7DA, Hi: 0xA7DC, Stride: 2},
	},
	R32: []unicode.Range32{
		{Lo: 0x10D50, Hi: 0x10D65, Stride: 1},
		{Lo: 0x16EA0, Hi: 0x16EB8, Stride: 1},
	},
}

// stableLower is [unicode.ToLower] as of Unicode 15. Stored keys depend on it, so it must not change with Go.
func stableLower(r rune) rune {
	if r > unicode.MaxASCII && unicode.Is(laterCapitals, r) {
		return r
	}
	return unicode.ToLower(r)
}
