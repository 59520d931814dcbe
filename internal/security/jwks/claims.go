package jwks

// Claim returns the claim of a name, else the one that its dots lead to, else nil. The names along such a path may
// have dots themselves.
func Claim(claims map[string]any, name string) any {
	if v, there := claims[name]; there {
		return v
	}
	for i := range len(name) {
		if name[i] != '.' {
			continue
		}
		if inner, ok := claims[name[:i]].(map[string]any); ok {
			if v := Claim(inner, name[i+1:]); v != nil {
				return v
			}
		}
	}
	return nil
}

// SameIssuer reports whether a token's iss names an issuer. It allows for Google, which leaves the scheme out of some
// tokens.
func SameIssuer(got, want string) bool {
	return got == want || (got == "accounts.google.com" && want == "https://"+got)
}
