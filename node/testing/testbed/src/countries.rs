//! Writes small files in the MaxMind format.

/// A file in which these networks, given by the first byte of their IPv4 addresses, belong to countries.
///
/// The format: a binary tree with a node for each bit, 16 zeros, the data, and a description of the file.
pub fn file(networks: &[(u8, &str)]) -> Vec<u8> {
    const BITS: usize = 8;
    let (mut nodes, mut data) = (vec![[None; 2]], Vec::new());
    for (network, country) in networks {
        let mut node = 0;
        for bit in (1..BITS).rev().map(|bit| usize::from(network >> bit & 1)) {
            let next = nodes[node][bit].unwrap_or(nodes.len());
            if next == nodes.len() {
                nodes.push([None; 2]);
            }
            nodes[node][bit] = Some(next);
            node = next;
        }
        // Stores the data offset as `usize::MAX - offset` for now, because the real pointer depends on the final number
        // of nodes.
        nodes[node][usize::from(network & 1)] = Some(usize::MAX - data.len());
        data.extend([map(1), text("country"), map(1), text("iso_code"), text(country)].concat());
    }
    let record = |child: Option<usize>| match child {
        None => nodes.len(),
        Some(node) if node < nodes.len() => node,
        Some(pointer) => nodes.len() + 16 + (usize::MAX - pointer),
    };
    let mut bytes: Vec<u8> = Vec::new();
    for child in nodes.iter().flatten() {
        bytes.extend(&u32::try_from(record(*child)).expect("the file is small").to_be_bytes()[1..]);
    }
    bytes.extend([0; 16]);
    bytes.extend(data);
    bytes.extend(b"\xab\xcd\xefMaxMind.com");
    bytes.extend(map(9));
    // The metadata. A value begins with `type << 5 | length`: type 5 is `u16`, and 6 is `u32`. Higher types, such as
    // `u64`, are in a second byte.
    let nodes = u32::try_from(nodes.len()).expect("the file is small").to_be_bytes();
    let fields: [(&str, Vec<u8>); 9] = [
        ("node_count", [&[6 << 5 | 4], &nodes[..]].concat()),
        ("record_size", vec![5 << 5 | 1, 24]),
        ("ip_version", vec![5 << 5 | 1, 4]),
        ("database_type", text("Test")),
        ("languages", vec![0, 4]),
        ("binary_format_major_version", vec![5 << 5 | 1, 2]),
        ("binary_format_minor_version", vec![5 << 5]),
        ("build_epoch", vec![1, 2, 1]),
        ("description", map(0)),
    ];
    for (name, value) in fields {
        bytes.extend([text(name), value].concat());
    }
    bytes
}

fn text(text: &str) -> Vec<u8> {
    // The format needs a second length byte from 29 bytes on, which isn't implemented here.
    assert!(text.len() < 29);
    [&[2 << 5 | u8::try_from(text.len()).expect("the file is small")], text.as_bytes()].concat()
}

fn map(entries: u8) -> Vec<u8> {
    vec![7 << 5 | entries]
}
