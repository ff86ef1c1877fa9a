//! Notifications through real brokers. The cases are functions in `tests/python/brokers.py`.

use e2e::program::script_passes;
use e2e::server::Server;

// changes 10, 11
#[test]
fn jetstream_gets_the_backlog_once_it_is_up_and_has_a_stream() {
    script_passes(&Server::start(), "brokers.py", &["jetstream"]);
}

// changes 10, 11
#[test]
fn rabbitmq_gets_the_backlog_once_it_is_up_and_has_a_queue() {
    script_passes(&Server::start(), "brokers.py", &["amqp"]);
}

// changes 10, 11
#[test]
fn kafka_gets_the_backlog_in_the_usual_partitions_once_it_has_the_topic() {
    script_passes(&Server::start(), "brokers.py", &["kafka"]);
}

// changes 11
#[test]
fn a_failure_during_an_alarm_of_rabbitmq_points_to_the_alarm() {
    script_passes(&Server::start(), "brokers.py", &["amqp_alarm"]);
}
