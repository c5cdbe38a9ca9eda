package launcher

import "strings"

// Nothing but its look tells a random name from one that users know. All functions here are pure.

const (
	leastRandom     = 6                                      // characters; mkstemp(3)
	leastHyphenated = 16                                     // characters of a random word with a hyphen; Nano ID has 21
	uuidShape       = "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" // RFC 9562
	separators      = "/.:@+ "                               // and the hyphen, which base64url has among its digits, too
	blank           = "\x00"                                 // no name has it
)

// differInRandomParts says whether two names may come from one template. Random numbers differ in length, as those of
// Go's os.CreateTemp. They are blanked for a second look only: a random word may have many digits in a row by chance.
func differInRandomParts(a, b string) bool {
	a, b = blanked(a, leadingUUID), blanked(b, leadingUUID)
	return differInRandomWords(a, b) || differInRandomWords(blanked(a, leadingNumber), blanked(b, leadingNumber))
}

// differInRandomWords compares two names word by word. A word ends where both have the same separator.
func differInRandomWords(a, b string) bool {
	if len(a) != len(b) {
		return false
	}
	start := 0
	for end := range len(a) + 1 {
		if end < len(a) && (a[end] != b[end] || !strings.Contains(separators+"-", a[end:end+1])) {
			continue
		}
		one, other := a[start:end], b[start:end]
		least := leastRandom
		if strings.Contains(one+other, "-") {
			least = leastHyphenated
		}
		if one != other && (len(one) < least || strings.ContainsAny(one+other, separators+blank) || isPlainWord(one) && isPlainWord(other)) {
			return false
		}
		start = end + 1
	}
	return true
}

// isPlainWord says whether somebody may have chosen it: small letters and hyphens, perhaps with a capital first.
func isPlainWord(word string) bool {
	return !strings.ContainsFunc(word[1:], func(r rune) bool { return (r < 'a' || r > 'z') && r != '-' })
}

// blanked puts a blank for each part of a name that leading finds. That returns the part's length; 0: none begins there.
func blanked(name string, leading func(string) int) string {
	for at := 0; at < len(name); at++ {
		if length := leading(name[at:]); length > 0 {
			name = name[:at] + blank + name[at+length:]
		}
	}
	return name
}

func leadingUUID(text string) int {
	for i, shape := range uuidShape {
		if i == len(text) || shape == '-' && text[i] != '-' || shape != '-' && !strings.Contains("0123456789abcdefABCDEF", text[i:i+1]) {
			return 0
		}
	}
	return len(uuidShape)
}

func leadingNumber(text string) int {
	if length := len(text) - len(strings.TrimLeftFunc(text, isDigit)); length >= leastRandom {
		return length
	}
	return 0
}

func isDigit(r rune) bool { return r >= '0' && r <= '9' }
