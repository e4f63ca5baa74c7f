//! A client for the Redis protocol that shows answers as they are.

use serde_json::Value;
use stint_testbed::unless_hung;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;

use super::{TestNode, create_orders, free_address};

/// One connection.
pub(crate) struct RespClient(BufReader<TcpStream>);

impl RespClient {
    /// Connects without signing in. `None` if this fails.
    pub(crate) async fn connect(address: &str) -> Option<Self> {
        TcpStream::connect(address).await.ok().map(BufReader::new).map(Self)
    }

    /// Connects and signs in. `None` if this fails.
    pub(crate) async fn signed_in(address: &str, key: &str) -> Option<Self> {
        let mut client = Self::connect(address).await?;
        (client.ask(&format!("AUTH {key}")).await == "+OK").then_some(client)
    }

    /// The bytes that a library sends for a command with these words.
    pub(crate) fn encode<W: AsRef<[u8]>>(words: impl IntoIterator<Item = W>) -> Vec<u8> {
        let bulk = |word: W| [format!("${}\r\n", word.as_ref().len()).as_bytes(), word.as_ref(), b"\r\n"].concat();
        let words: Vec<Vec<u8>> = words.into_iter().map(bulk).collect();
        [format!("*{}\r\n", words.len()).into_bytes(), words.concat()].concat()
    }

    /// Sends a command, and returns [the answer](Self::answer).
    pub(crate) async fn ask(&mut self, command: &str) -> String {
        self.send(&Self::encode(command.split(' '))).await;
        self.answer().await
    }

    /// Sends a command whose answer is a number. `None` after an error.
    pub(crate) async fn number(&mut self, command: &str) -> Option<u64> {
        self.ask(command).await.strip_prefix(':')?.parse().ok()
    }

    /// Sends bytes. If the connection is closed, the next answer is empty.
    pub(crate) async fn send(&mut self, bytes: &[u8]) {
        let _ = unless_hung("the Redis port to read", self.0.write_all(bytes)).await;
    }

    /// Reads a whole answer, such as `*2 :1 $2 hi`, with spaces between its lines, and with escapes in bulk strings. It
    /// is empty if the connection is closed.
    pub(crate) async fn answer(&mut self) -> String {
        unless_hung("an answer on the Redis port", self.read_answer()).await
    }

    async fn read_answer(&mut self) -> String {
        let (mut lines, mut missing) = (Vec::new(), 1);
        while missing > 0 {
            let mut line = String::new();
            if !matches!(self.0.read_line(&mut line).await, Ok(1..)) {
                break;
            }
            lines.push(line.trim_end().to_owned());
            missing -= 1;
            match (line.as_bytes()[0], line[1..].trim_end().parse::<usize>()) {
                (b'*', Ok(length)) => missing += length,
                (b'%', Ok(pairs)) => missing += 2 * pairs,
                (b'$', Ok(length)) => {
                    let mut bytes = vec![0; length + 2];
                    self.0.read_exact(&mut bytes).await.expect("a bulk string is complete");
                    lines.push(bytes.strip_suffix(b"\r\n").expect("its length is right").escape_ascii().to_string());
                }
                _ => {}
            }
        }
        lines.join(" ")
    }
}

/// A node with the namespace `orders`, and the address of its port.
pub(crate) async fn start(settings: &[(&'static str, &str)]) -> (TestNode, String) {
    let address = free_address();
    let node = TestNode::start_with(&[&[("resp.listen", address.as_str())], settings].concat()).await;
    create_orders(&node.client()).await;
    (node, address)
}

pub(crate) async fn create(node: &TestNode, namespace: Value) {
    assert_eq!(node.client().post("/api/v1/namespaces", &namespace).await.status, 201, "{namespace}");
}
