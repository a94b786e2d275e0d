package des

// A cipher that another process has made needs the table that only NewCipher fills.
func init() { feistelBoxOnce.Do(initFeistelBox) }
