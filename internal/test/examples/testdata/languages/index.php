<?php
require __DIR__ . "/weir.php";
echo "hello";
