<?php
// The application that routers_test.go describes, as a front controller.
if (getenv('LIMITER')) {
    require getenv('SNIPPETS') . '/weir.php';
}
$routes = ['GET /' => 'home', 'GET /v1/orders' => 'orders', 'POST /login' => 'login'];
$path = rawurldecode(parse_url($_SERVER['REQUEST_URI'], PHP_URL_PATH) ?? '/');
$request = "{$_SERVER['REQUEST_METHOD']} $path";
$handler = preg_match('#^GET /projects/([^/]+)/export$#D', $request, $segments) ? 'export' : $routes[$request] ?? null;
if ($handler === null) {
    http_response_code(404);
    exit;
}
header("X-Served: $handler=" . bin2hex($_SERVER['HTTP_X_API_KEY'] ?? ''));
header('X-Project: ' . bin2hex($segments[1] ?? ''));
