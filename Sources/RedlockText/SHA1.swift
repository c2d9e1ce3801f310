/// Returns the SHA-1 digest (RFC 3174, section 6.1) as 40 hexadecimal digits. It names Redis scripts and wait queues.
package func sha1(of bytes: some Collection<UInt8>) -> String {
    func rotated(_ word: UInt32, _ bits: UInt32) -> UInt32 { word << bits | word >> (32 - bits) }
    var message = [UInt8](bytes) + [0x80]
    message += repeatElement(0, count: (120 - message.count % 64) % 64)
    message += (0..<8).reversed().map { UInt8(truncatingIfNeeded: (bytes.count * 8) >> ($0 * 8)) }

    var state: [UInt32] = [0x6745_2301, 0xefcd_ab89, 0x98ba_dcfe, 0x1032_5476, 0xc3d2_e1f0]
    for block in stride(from: 0, to: message.count, by: 64) {
        var words = stride(from: block, to: block + 64, by: 4).map { start in
            message[start..<start + 4].reduce(UInt32(0)) { $0 << 8 | UInt32($1) }
        }
        for t in 16..<80 { words.append(rotated(words[t - 3] ^ words[t - 8] ^ words[t - 14] ^ words[t - 16], 1)) }
        var a = state[0]
        var b = state[1]
        var c = state[2]
        var d = state[3]
        var e = state[4]
        for t in 0..<80 {
            let mixed: UInt32 =
                switch t {
                case 0..<20: (b & c | ~b & d) &+ 0x5a82_7999
                case 20..<40: (b ^ c ^ d) &+ 0x6ed9_eba1
                case 40..<60: (b & c | b & d | c & d) &+ 0x8f1b_bcdc
                default: (b ^ c ^ d) &+ 0xca62_c1d6
                }
            (a, b, c, d, e) = (rotated(a, 5) &+ mixed &+ e &+ words[t], a, rotated(b, 30), c, d)
        }
        state = zip(state, [a, b, c, d, e]).map(&+)
    }
    // Pad each word to 8 digits: set bit 32 to preserve the leading zeros, and then drop the extra digit.
    return state.map { String(UInt64($0) | 1 << 32, radix: 16).dropFirst() }.joined()
}
