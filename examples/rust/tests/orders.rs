//! A test that knows nothing of gregor. Run it with: gregor run --port 9092 --topic orders -- cargo test

use kafka::consumer::{Consumer, FetchOffset};
use kafka::producer::{Producer, Record};

#[test]
fn an_order_arrives() -> kafka::Result<()> {
    let brokers = vec!["localhost:9092".to_owned()];
    let mut producer = Producer::from_hosts(brokers.clone()).create()?;
    producer.send(&Record::from_value("orders", "one book"))?;

    let mut consumer = Consumer::from_hosts(brokers)
        .with_topic("orders".to_owned())
        .with_fallback_offset(FetchOffset::Earliest)
        .create()?;
    let sets = consumer.poll()?;
    let first = sets.iter().next().expect("no record has arrived");
    assert_eq!(first.messages()[0].value, b"one book");
    Ok(())
}
