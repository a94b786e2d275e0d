module program

go 1.16
