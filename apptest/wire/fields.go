package wire

// fields are the bytes of a message that are still to be read. Beyond their end all is zero or empty.
type fields []byte

func (f *fields) next(n int) []byte {
	n = max(0, min(n, len(*f)))
	part := (*f)[:n]
	*f = (*f)[n:]
	return part
}

func (f *fields) skip(n int) { f.next(n) }

// little reads a little-endian number of n bytes.
func (f *fields) little(n int) (number uint64) {
	for i, b := range f.next(n) {
		number |= uint64(b) << (8 * i)
	}
	return number
}

// big reads a big-endian number of n bytes.
func (f *fields) big(n int) (number uint64) {
	for _, b := range f.next(n) {
		number = number<<8 | uint64(b)
	}
	return number
}

// length reads MySQL's number of variable size.
func (f *fields) length() uint64 {
	switch first := f.little(1); first {
	case 0xfc:
		return f.little(2)
	case 0xfd:
		return f.little(3)
	case 0xfe:
		return f.little(8)
	default:
		return first
	}
}

// shortString reads AMQP's string of at most 255 bytes.
func (f *fields) shortString() string { return string(f.next(int(f.big(1)))) }
