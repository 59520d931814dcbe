package varint

import "testing"

func TestReader(t *testing.T) {
	whole := AppendText(Append(nil, 300, Bit(true)), "shop")
	for size := range len(whole) + 1 {
		r := Reader{Rest: whole[:size]}
		n, bit, text := r.Number(), r.UpTo(1), string(r.Text(4))
		if cut := size < len(whole); r.Bad != cut || r.More() || !cut && (n != 300 || bit != 1 || text != "shop") {
			t.Errorf("%d of %d bytes: read %d, %d, %q, and left %+v", size, len(whole), n, bit, text, r)
		}
	}
	r := Reader{Rest: whole}
	if first, second := r.UpTo(299), r.Number(); first != 0 || second != 0 || !r.Bad {
		t.Errorf("a number above its bound: read %d and %d, and left %+v, want zeros and a fault", first, second, r)
	}
}
