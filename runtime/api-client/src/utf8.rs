//! Replaces invalid UTF-8 in API server responses with question marks.
//!
//! Anyone who may write an object can store invalid UTF-8 in it, because the API server keeps `metadata.managedFields`
//! verbatim. The client library would then reject the whole list or watch, so one Service could block all others. Valid
//! frames pass through without a copy, unless a character spans two frames.

use bytes::Bytes;
use http::Response;
use http_body::{Body, Frame};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use tower::util::MapResponseLayer;

/// The function that wraps a response body.
pub(super) type Sanitize<B> = fn(Response<B>) -> Response<ValidUtf8<B>>;

/// A client layer that makes every response body valid UTF-8.
pub(super) fn layer<B>() -> MapResponseLayer<Sanitize<B>> {
    MapResponseLayer::new(|response| response.map(|body| ValidUtf8 { body, partial: Vec::new() }))
}

/// A response body whose invalid UTF-8 is replaced. Its size is unknown, because a partial character may be held back.
#[derive(Debug)]
pub(super) struct ValidUtf8<B> {
    body: B,
    /// The first bytes of a character that continues in the next frame.
    partial: Vec<u8>,
}

impl<B: Body<Data = Bytes> + Unpin> Body for ValidUtf8<B> {
    type Data = Bytes;
    type Error = B::Error;

    fn poll_frame(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, B::Error>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(context));
        Poll::Ready(frame.map(|frame| frame.map(|frame| frame.map_data(|bytes| sanitize(&mut self.partial, bytes)))))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }
}

fn sanitize(partial: &mut Vec<u8>, bytes: Bytes) -> Bytes {
    if partial.is_empty() && std::str::from_utf8(&bytes).is_ok() {
        return bytes;
    }
    let all = [std::mem::take(partial).as_slice(), &bytes].concat();
    let mut rest = all.as_slice();
    let mut text = Vec::with_capacity(all.len());
    while let Err(error) = std::str::from_utf8(rest) {
        let (valid, after) = rest.split_at(error.valid_up_to());
        text.extend_from_slice(valid);
        let Some(length) = error.error_len() else {
            partial.extend_from_slice(after);
            return text.into();
        };
        text.push(b'?');
        rest = &after[length..];
    }
    text.extend_from_slice(rest);
    text.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Sanitizes these frames and joins the results.
    fn read(frames: &[&[u8]]) -> String {
        let mut partial = Vec::new();
        let parts = frames.iter().flat_map(|frame| sanitize(&mut partial, Bytes::copy_from_slice(frame)));
        String::from_utf8(parts.collect()).unwrap()
    }

    #[test]
    fn invalid_bytes_become_question_marks_and_split_characters_survive() {
        assert_eq!(read(&[b"{\"a\":\"\xff\xfe\"}\n", b"{}\n"]), "{\"a\":\"??\"}\n{}\n");
        let umlaut = "{\"a\":\"ä€\"}";
        for at in 0..=umlaut.len() {
            let (first, second) = umlaut.as_bytes().split_at(at);
            assert_eq!(read(&[first, second]), umlaut, "split at {at}");
        }
        assert_eq!(read(&[b"a\xe2\x82", b"b"]), "a?b", "an unfinished character");
    }

    #[test]
    fn valid_frames_pass_uncopied() {
        let frame = Bytes::from_static("grüße".as_bytes());
        assert_eq!(sanitize(&mut Vec::new(), frame.clone()).as_ptr(), frame.as_ptr());
    }
}
