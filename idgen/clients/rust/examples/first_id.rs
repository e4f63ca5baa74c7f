//! Prints an ID of the namespace `orders`, and another one as text. It needs `STINT_SERVER` and `STINT_KEY`.
#![expect(clippy::print_stdout, reason = "the IDs are its output")]

use std::env;

use stint_ids::Ids;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let orders = Ids::new([env::var("STINT_SERVER")?], env::var("STINT_KEY")?, "orders")?;
    println!("{} {}", orders.next()?, orders.text("ord")?);
    Ok(())
}
