use super::*;
use crate::sasl::fuzz::{Everyone, Signed};
use crate::sasl::{Login, Mechanism};

fn steps(messages: &[&str]) -> Result<Vec<Step>, Refusal> {
    let mut login = Login::new(Mechanism::Gssapi, String::new());
    let step = |message: &&str| login.step(message.as_bytes(), &Everyone::default());
    messages.iter().map(step).collect()
}

#[test]
fn the_server_follows_rfc_4752() {
    let offer = Step::Challenge(b"S\x01\0\0\0".to_vec());
    let done = Step::Done {
        user: "ann".to_owned(),
        last: Vec::new(),
    };
    let one_sided = steps(&["-ann@HOME", "S\x01\0\x10\0admin"]);
    assert_eq!(one_sided, Ok(vec![offer.clone(), done.clone()]));
    let proof = Step::Challenge(b"proof".to_vec());
    let mutual = steps(&["+ann@HOME", "", "S\x01\0\0\0"]);
    assert_eq!(mutual, Ok(vec![proof, offer, done]));
}

#[test]
fn a_ticket_alone_is_no_login() {
    for messages in [
        &[""][..],
        &["-ann@ELSEWHERE"],
        &["-ann@HOME", ""],
        &["-ann@HOME", "\x01\0\0\0"],
        &["-ann@HOME", "S\x01\0\0"],
        &["-ann@HOME", "S\x04\0\0\0"],
        &["-ann@HOME", "S\x03\0\0\0"],
        &["+ann@HOME", "S\x01\0\0\0"],
    ] {
        assert_eq!(steps(messages).unwrap_err().told, None, "{messages:?}");
    }
}

impl Initiator for Signed {
    fn advance(&mut self, token: &[u8]) -> Result<(Vec<u8>, bool), String> {
        match token {
            b"" => Ok((b"+ann@HOME".to_vec(), false)),
            b"proof" => Ok((Vec::new(), true)),
            _ => Err("another server".to_owned()),
        }
    }
}

#[test]
fn the_client_checks_the_server_and_its_offer() {
    let visit = |answers: &[&str]| {
        let mut visit = Visit::new(Box::new(Signed));
        let step = |heard: &&str| visit.step(heard.as_bytes());
        answers.iter().map(step).collect::<Result<Vec<_>, _>>()
    };
    let sent = ["+ann@HOME", "", "S\x01\0\0\0"].map(|it| Some(it.as_bytes().to_vec()));
    let expected = [&sent[..], &[None]].concat();
    assert_eq!(visit(&["", "proof", "S\x07\x01\0\0", ""]), Ok(expected));
    assert!(visit(&["", "guess"]).is_err());
    for offer in ["\x01\0\0\0", "S\x04\0\0\0", "S\x01"] {
        assert!(visit(&["", "proof", offer]).is_err(), "{offer:?}");
    }
}
