//! Which service a call is for. tonic's own router does the same with a web framework, which takes a minute to compile.

use futures::FutureExt as _;
use futures::future::BoxFuture;
use http::{Request, Response};
use std::convert::Infallible;
use std::fmt;
use std::sync::Arc;
use std::task::{Context, Poll};
use tonic::Status;
use tonic::body::Body;
use tonic::server::NamedService;
use tower::util::BoxCloneSyncService;
use tower::{Service, ServiceExt as _};

type Handler = BoxCloneSyncService<Request<Body>, Response<Body>, Infallible>;

/// The services of a plane. A call's path is `/SERVICE/METHOD`.
#[derive(Clone, Default)]
pub struct Routes {
    /// By a service's name or a method's path. Shared, since each call clones the routes.
    services: Arc<Vec<(&'static str, Handler)>>,
}

impl fmt::Debug for Routes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.services.iter().map(|(name, _)| name)).finish()
    }
}

impl Routes {
    /// One service alone.
    pub fn new<S>(service: S) -> Routes
    where
        S: Service<Request<Body>, Response = Response<Body>, Error = Infallible>,
        S: NamedService + Clone + Send + Sync + 'static,
        S::Future: Send + 'static,
    {
        Routes::default().add_service(service)
    }

    /// One more service.
    #[must_use]
    pub fn add_service<S>(mut self, service: S) -> Routes
    where
        S: Service<Request<Body>, Response = Response<Body>, Error = Infallible>,
        S: NamedService + Clone + Send + Sync + 'static,
        S::Future: Send + 'static,
    {
        Arc::make_mut(&mut self.services).push((S::NAME, BoxCloneSyncService::new(service)));
        self
    }

    /// Takes one method away from its service. `answer` deals in bodies instead of messages.
    pub(crate) fn add_method<A, F>(mut self, path: &'static str, answer: A) -> Routes
    where
        A: Fn(tonic::Request<Body>) -> F + Clone + Send + Sync + 'static,
        F: Future<Output = Result<Response<Body>, Status>> + Send + 'static,
    {
        let service = tower::service_fn(move |request| {
            answer(tonic::Request::from_http(request))
                .map(|reply| Ok(reply.unwrap_or_else(Status::into_http)))
        });
        Arc::make_mut(&mut self.services).insert(0, (path, BoxCloneSyncService::new(service)));
        self
    }

    fn find(&self, path: &str) -> Option<&Handler> {
        let name = path.strip_prefix('/')?.split('/').next()?;
        self.services
            .iter()
            .find(|(service, _)| *service == name || *service == path)
            .map(|(_, handler)| handler)
    }
}

impl Service<Request<Body>> for Routes {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Response<Body>, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        // Each call waits for the service that it is for.
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        match self.find(request.uri().path()) {
            Some(handler) => Box::pin(handler.clone().oneshot(request)),
            None => Box::pin(std::future::ready(Ok(Status::unimplemented("no such service").into_http()))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Clone)]
    struct Teapot;

    impl NamedService for Teapot {
        const NAME: &'static str = "esker.test.v1.Teapot";
    }

    impl Service<Request<Body>> for Teapot {
        type Response = Response<Body>;
        type Error = Infallible;
        type Future = std::future::Ready<Result<Response<Body>, Infallible>>;

        fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
            Poll::Ready(Ok(()))
        }

        fn call(&mut self, _: Request<Body>) -> Self::Future {
            let mut response = Response::new(Body::empty());
            *response.status_mut() = http::StatusCode::IM_A_TEAPOT;
            std::future::ready(Ok(response))
        }
    }

    #[test]
    fn a_call_reaches_its_service_and_an_unknown_one_is_told_so() {
        let mut routes = Routes::new(Teapot);
        let mut answer = |path: &str| {
            let mut request = Request::new(Body::empty());
            *request.uri_mut() = path.parse().expect("a path");
            let response = routes.call(request).now_or_never().expect("nothing waits").expect("infallible");
            (response.status().as_u16(), response.headers().get("grpc-status").cloned())
        };
        assert_eq!(answer("/esker.test.v1.Teapot/Brew"), (418, None));
        let unimplemented = http::HeaderValue::from_static("12");
        for path in ["/esker.test.v1.Teapo/Brew", "/esker.test.v1.Teapots/Brew", "/", "/x"] {
            assert_eq!(answer(path), (200, Some(unimplemented.clone())), "{path}");
        }
    }
}
