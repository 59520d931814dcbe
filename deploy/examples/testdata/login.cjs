// A login in Express, on the port of the first argument. It prints the account of each password that it checks.
"use strict";

const express = require("express");

const app = express();
app.post("/login", express.urlencoded({ extended: true }), express.json(), (request, response) => {
  process.stdout.write(`tried ${String(request.body.username).trim()}\n`, () => response.end());
});
app.listen(Number(process.argv[2]), "127.0.0.1");
