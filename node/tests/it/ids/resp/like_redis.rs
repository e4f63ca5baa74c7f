//! Sends the same bytes to Stint and to a real Redis, and compares the answers.

use crate::support::resp::start;
use crate::support::{Redis, RespClient};

/// Inline commands. Each line has one answer.
const SCRIPTS: [&str; 12] = [
    "PING\nping  hello\r\nECHO \"a b\"\r\nECHO 'a\"b'\r\nECHO \"\"\r\nECHO a\\b\r\nECHO\r\nPING a b\r\n",
    "EXISTS orders\nEXISTS absent\nEXISTS orders absent orders\nEXISTS\n",
    "SETNX orders 0\nSETNX orders\nSET orders 0 NX\nset orders 0 ex 300 nx\nSET orders 0 NX PXAT 1\nINCR orders\n",
    "SET orders 0 NX KEEPTTL\nSET orders 7 NX XX\nSET orders 7 NX EX\nSET orders 7 NX EX 1 PX 1\n",
    "MULTI\nINCR orders\nINCRBY orders 10\nPING\nSET orders 0 NX\nEXISTS orders\nINCR orders\nEXEC\nINCR orders\n",
    "MULTI\nEXEC\nEXEC\nDISCARD\n",
    "MULTI\nINCR orders\nDISCARD\nINCR orders\n",
    "MULTI\nINCR orders\nMULTI\nINCR orders\nEXEC\n",
    "MULTI\nINCR orders\nINCR\nINCR orders\nEXEC\nINCR orders\n",
    "MULTI\nMULTI now\nDISCARD\nMULTI\nINCR orders\nSET orders 0 NX XX\nINCR orders\nEXEC\n",
    "MULTI\nINCR orders\nQUIT\nPING\n",
    "INCR orders\nECHO \"open\nPING\n",
];

/// A connection to Stint, and one to Redis.
async fn connect(addresses: [&str; 2], key: &str, protocol: u8) -> [RespClient; 2] {
    let mut both =
        [RespClient::signed_in(addresses[0], key).await, RespClient::connect(addresses[1]).await].map(Option::unwrap);
    for client in &mut both {
        assert!(client.ask(&format!("HELLO {protocol}")).await.contains(&format!("proto :{protocol}")));
    }
    both
}

async fn answers(both: &mut [RespClient; 2], bytes: &[u8], count: usize) -> [Vec<String>; 2] {
    let mut answers = [Vec::new(), Vec::new()];
    for (client, answers) in both.iter_mut().zip(&mut answers) {
        client.send(bytes).await;
        for _ in 0..count {
            answers.push(client.answer().await);
        }
    }
    answers
}

#[tokio::test]
async fn the_answers_are_those_of_redis_in_both_versions_of_the_protocol() {
    let ((node, address), redis) = (start(&[]).await, Redis::start());
    redis.ask(&["SET", "orders", "0"]);
    let other = format!("127.0.0.1:{}", redis.port());
    let addresses = [address.as_str(), other.as_str()];
    let all_bytes: Vec<u8> = (0..=255).collect();
    for protocol in [2, 3] {
        for script in SCRIPTS {
            let mut both = connect(addresses, &node.key, protocol).await;
            let [stint, redis] = answers(&mut both, format!("\r\n{script}").as_bytes(), script.lines().count()).await;
            assert_eq!(stint, redis, "{script}");
        }
        let mut both = connect(addresses, &node.key, protocol).await;
        for name in ["ECHO", "PING"] {
            let [stint, redis] = answers(&mut both, &RespClient::encode([name.as_bytes(), &all_bytes[..]]), 1).await;
            assert_eq!(stint, redis, "{name}");
        }
        // After these words, each server explains the error in its own way.
        for answers in answers(&mut both, b"MULTI\nnoSuch thing\nINCR orders\nEXEC\n", 4).await {
            assert!(answers[1].starts_with("-ERR unknown command 'noSuch'"), "{answers:?}");
            assert_eq!(answers[2..], ["+QUEUED", "-EXECABORT Transaction discarded because of previous errors."]);
        }
    }
}
