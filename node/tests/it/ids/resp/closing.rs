//! The answers that are on their way when a node closes a connection.

use futures_util::future::join;
use serde_json::json;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpSocket, TcpStream};

use crate::support::resp::{create, start};
use crate::support::{RespClient, eventually, free_address};

/// With small buffers, data waits at its sender, as on a slow network.
async fn narrow_connection(address: &str) -> TcpStream {
    let socket = TcpSocket::new_v4().unwrap();
    socket.set_recv_buffer_size(4096).unwrap();
    socket.set_send_buffer_size(64 << 10).unwrap();
    socket.connect(address.parse().unwrap()).await.unwrap()
}

#[tokio::test]
async fn a_stop_in_the_middle_of_a_pipeline_loses_no_compact_number() {
    let (node, address) = start(&[]).await;
    create(&node, json!({ "name": "tickets", "compact": true })).await;
    let mut stream = narrow_connection(&address).await;
    let commands = format!("AUTH {}\r\n{}", node.key, "INCR tickets\r\n".repeat(100_000));
    let next_address = free_address();
    let restart = async {
        eventually("more answers than fit into the client's buffer", || async {
            node.client().get("/api/v1/namespaces/tickets").await.json()["granted"].as_u64() > Some(2_000)
        })
        .await;
        node.restart_with(&[("resp.listen", &next_address)]).await
    };
    let (_, node) = join(stream.write_all(commands.as_bytes()), Box::pin(restart)).await;

    let mut answers = Vec::new();
    let _ = stream.read_to_end(&mut answers).await;
    let received = String::from_utf8(answers).unwrap().lines().filter(|line| line.starts_with(':')).count();
    let mut redis = RespClient::signed_in(&next_address, &node.key).await.unwrap();
    assert_eq!(redis.ask("INCR tickets").await, format!(":{}", received + 1));
}

#[tokio::test]
async fn a_client_that_is_still_sending_a_refused_command_learns_the_reason() {
    let (_node, address) = start(&[]).await;
    let mut stream = narrow_connection(&address).await;
    stream.write_all(&RespClient::encode(["SET", "page", &"x".repeat(1 << 20)])).await.unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.unwrap();
    assert!(answer.starts_with("-ERR Protocol error") && answer.contains("at most 1024 bytes"), "{answer}");
}

#[tokio::test]
async fn quit_frees_its_place_even_if_the_client_keeps_its_socket() {
    let (_node, address) = start(&[("http.max_connections", "4")]).await;
    let mut kept = Vec::new();
    for _ in 0..20 {
        let mut redis = RespClient::connect(&address).await.unwrap();
        assert_eq!([redis.ask("QUIT").await, redis.answer().await], ["+OK", ""]);
        kept.push(redis);
    }
}
